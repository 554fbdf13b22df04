package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Asks which ACLs apply to a topic that has a literal ACL and one on a prefix of its name.
func matchingACLs() {
	allowGuest(client, kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLOperationRead)
	allowGuest(client, kmsg.ACLResourceTypeTopic, "ord", kmsg.ACLResourcePatternTypePrefixed, kmsg.ACLOperationWrite)
	request := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: new("orders"), ResourcePatternType: kmsg.ACLResourcePatternTypeMatch,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	var names []string
	for _, resource := range must(request.RequestWith(context.Background(), client)).Resources {
		names = append(names, resource.ResourceName)
	}
	fmt.Printf("Of the ACLs on orders and on the prefix ord, MATCH finds %v\n", names)
}
