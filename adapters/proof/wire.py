"""Helpers for proofs that write requests in hex: connections, logins and record checksums."""

import base64
import hashlib
import hmac
import socket


def text(value):
    return f"{len(value):04x}{value.encode().hex()}"


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


class Connection:
    def __init__(self, port, client="t", patience=10):
        self.client = text(client)
        self.socket = socket.create_connection(("127.0.0.1", port), patience)
        self.stream = self.socket.makefile("rb")

    def send(self, request):
        self.socket.sendall(len(request).to_bytes(4, "big") + request)

    def read(self):
        """The response after its correlation id, which is 7; None if the connection is closed instead."""
        size = self.stream.read(4)
        return self.stream.read(int.from_bytes(size, "big"))[4:] if size else None

    def ask(self, key, version, body=""):
        self.send(bytes.fromhex(f"{key:04x} {version:04x} 00000007 {self.client} {body}"))
        return self.read()

    def scram(self, bits, user, password):
        """Logs in with SCRAM-SHA-256 or -512 (RFC 5802). Returns the error code; None if the connection is closed."""
        digest, first = f"sha{bits}", f"n={user},r=0123456789abcdef"
        self.ask(17, 1, text(f"SCRAM-SHA-{bits}"))
        answer = self.ask(36, 1, "0000" + text(f"n,,{first}"))
        if answer and answer[:2] == bytes(2):
            challenge = answer[answer.index(b"r=") : -8].decode()
            nonce, salt, rounds = (part[2:] for part in challenge.split(","))
            key = hmac.digest(hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(salt), int(rounds)), b"Client Key", digest)
            last = f"c=biws,r={nonce}"
            signature = hmac.digest(hashlib.new(digest, key).digest(), f"{first},{challenge},{last}".encode(), digest)
            proof = base64.b64encode(bytes(a ^ b for a, b in zip(key, signature))).decode()
            answer = self.ask(36, 1, "0000" + text(f"{last},p={proof}"))
        return answer and int.from_bytes(answer[:2], "big", signed=True)
