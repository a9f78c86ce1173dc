package machines

import (
	"github.com/leasehold/leasehold/pkg/workflow"

	"example.com/provision/dns"
)

// These tools use an adapter, so leasehold.yaml defines them.
var (
	deleteRecord = workflow.Tool[dns.Record, dns.Record]{Name: "dns.delete"}
	createRecord = workflow.Tool[dns.Record, dns.Record]{
		Name:       "dns.create",
		Compensate: &workflow.Compensation{Tool: deleteRecord.Name, Request: map[string]string{"$ref": "result"}, Inherited: true},
	}
)
