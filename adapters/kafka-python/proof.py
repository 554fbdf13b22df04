"""Shows the faults of kafka-python without the suite. The argument names the fault."""

import sys

from kafka.protocol.admin import AlterConfigsResponse, DeleteTopicsRequest, DescribeConfigsRequest
from kafka.protocol.metadata import ApiVersionsResponse
from kafka.protocol.parser import KafkaProtocol
from kafka.protocol.sasl import SaslAuthenticateRequest, SaslHandshakeRequest


def cut():
    # The library's client receives a whole frame whose mechanism claims five bytes but has two.
    protocol = KafkaProtocol()
    protocol.send_request(SaslHandshakeRequest(version=1, mechanism="PLAIN"), correlation_id=7)
    [(_, response)] = protocol.receive_bytes(bytes.fromhex("0000000e 00000007 0000 00000001 0005 504c"))
    print("a mechanism of 5 bytes cut to 2 is read as %r" % response.mechanisms)
    # The same for a bytes field.
    request = SaslAuthenticateRequest.decode(bytes.fromhex("00000005 6162"), version=0)
    print("bytes of 5 cut to 2 are read as %r" % request.auth_bytes)


def tag():
    # No resources, two flags, and the tagged field 99 that claims five bytes but has two.
    request = DescribeConfigsRequest.decode(bytes.fromhex("01 00 00 01 63 05 6162"), version=4)
    print("a tagged field of 5 bytes cut to 2 is read as %r" % request.unknown_tags["_99"])


def answer(frame):
    """Feeds the library's client a DescribeConfigs v4 response with correlation id 7."""
    protocol = KafkaProtocol()
    protocol.send_request(DescribeConfigsRequest(version=4, resources=[]), correlation_id=7)
    protocol.receive_bytes(bytes.fromhex(frame))


def empty_frame():
    answer("00000000")


def short():
    DescribeConfigsRequest.decode(b"", version=4)


def api_versions():
    # Error 42, no APIs, throttle time 7, in version 1 and in version 3; and a count in version 3 that is far too large.
    plain, flexible, past = bytes.fromhex("002a 00000000 00000007"), bytes.fromhex("002a 01 00000007 00"), "002a feffffff0f"
    answer = ApiVersionsResponse.decode(plain, version=1)
    print("version 1 is read as version %d, its throttle time 7 as %d" % (answer.version, answer.throttle_time_ms))
    print("written again, %s is %s" % (plain.hex(), answer.encode().hex()))
    answer = ApiVersionsResponse.decode(bytes.fromhex(past), version=3)
    print("a count past the end in version 3 is read as %r" % answer.api_keys)
    ApiVersionsResponse.decode(flexible, version=3)


def delete_topics():
    request = DeleteTopicsRequest.decode(bytes.fromhex("00000001 0001 61 00000000"), version=1)
    print("decoded: %r" % request)
    request.encode()


def nested():
    ApiVersionsResponse.decode(bytes.fromhex("0000 01 00000000 01 00 0a 02 01 0000 0000 01 09 01 aa"), version=3)


def null():
    response = AlterConfigsResponse.AlterConfigsResourceResponse
    one = response(version=0, error_code=0, error_message=None, resource_type=2, resource_name=None)
    name = AlterConfigsResponse(version=0, responses=[one]).encode().hex()[-4:]
    token = SaslAuthenticateRequest(version=0, auth_bytes=None).encode().hex()
    resources = DescribeConfigsRequest(version=3, resources=None).encode().hex()[:8]
    print("null where it is not allowed: a name is written as %s, bytes as %s, resources as %s" % (name, token, resources))


for fault in (cut, tag, empty_frame, short, api_versions, delete_topics, nested, null):
    if fault.__name__ == sys.argv[1]:
        fault()
