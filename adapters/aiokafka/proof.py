"""Shows the fault of aiokafka without the suite."""

from aiokafka.protocol.admin import DescribeConfigsRequest

# One topic without a name, in version 0: the array's count, the type, the name, and null for all keys.
request = DescribeConfigsRequest(resources=[(2, None, None)], include_synonyms=False).prepare({32: (0, 0)})
print("null in a non-nullable name is written as %s" % request.encode().hex()[10:14])
