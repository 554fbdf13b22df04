"""Shows the faults of kafka-python 2 without the suite. The argument names the fault."""

import sys

from kafka.protocol.admin import DescribeConfigsRequest
from kafka.protocol.api_versions import ApiVersionsRequest
from kafka.protocol.parser import KafkaProtocol


def answer(version, body):
    """Parses an ApiVersions response as the library's client does."""
    protocol = KafkaProtocol()
    request = ApiVersionsRequest[version](*[None] * len(ApiVersionsRequest[version].SCHEMA))
    protocol.in_flight_requests.append((7, request))
    frame = bytes.fromhex("00000007" + body)
    return protocol.receive_bytes(len(frame).to_bytes(4, "big") + frame)[0][1]


def null():
    # One topic without a name: the array's count, the type, the name, and null for all keys.
    request = DescribeConfigsRequest[0]([(2, None, None)])
    print("null in a non-nullable name is written as %s" % request.encode().hex()[10:14])


def tags():
    # Two empty strings and the tagged fields 10 and 9, of one byte each.
    request = ApiVersionsRequest[3]("", "", {10: b"\x01", 9: b"\x01"})
    print("tagged fields are written as %s" % request.encode().hex()[4:])


def error_plain():
    # Error 42, no APIs, throttle time 7.
    print("version 1 is read as %r" % answer(1, "002a 00000000 00000007"))


def error_flexible():
    # The same in version 3, and then with a count that is far too large.
    print("a count past the end is read as %r" % answer(3, "002a feffffff0f").api_versions)
    answer(3, "002a 01 00000007 00")


def cut():
    answer(3, "0000")


def tag():
    # No APIs, throttle time 0, and the tagged field 99 that claims five bytes but has two.
    print("a tagged field of 5 bytes cut to 2 is read as %r" % answer(3, "0000 01 00000000 01 63 05 6162")._tagged_fields)


for fault in (null, tags, error_plain, error_flexible, cut, tag):
    if fault.__name__ == sys.argv[1]:
        fault()
