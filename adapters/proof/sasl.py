"""The client's tokens of a SASL login."""

import base64
import hashlib
import hmac

NONCE = "0123456789abcdef"


def token(login: dict[str, str], challenge: bytes = b"") -> bytes:
    """`login` is an element of a manifest's `logins`. `challenge` is the broker's last token."""
    mechanism = login["mechanism"]
    if mechanism == "PLAIN":
        return f"\0{login['user']}\0{login['secret']}".encode()
    if not mechanism.startswith("SCRAM-SHA-"):
        raise NotImplementedError(f"proofs cannot log in with {mechanism}")
    # RFC 5802.
    digest, first = mechanism.replace("SCRAM-SHA-", "sha"), f"n={login['user']},r={NONCE}"
    if not challenge.startswith(b"r="):
        return f"n,,{first}".encode()
    nonce, salt, iterations = (part[2:] for part in challenge.decode().split(","))
    salted = hashlib.pbkdf2_hmac(digest, login["secret"].encode(), base64.b64decode(salt), int(iterations))
    key, last = hmac.digest(salted, b"Client Key", digest), f"c=biws,r={nonce}"
    signature = hmac.digest(hashlib.new(digest, key).digest(), f"{first},{challenge.decode()},{last}".encode(), digest)
    return f"{last},p=".encode() + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))
