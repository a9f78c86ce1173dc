package workflow_test

import (
	"fmt"

	"github.com/leasehold/leasehold/pkg/workflow"
)

func ExampleSafeID() {
	fmt.Println(workflow.SafeID("ship-Paris"))
	fmt.Println(workflow.SafeID("ship-New York"))
	// Output:
	// ship-Paris
	// 26b0f7ea6ab33849615d9683860fb751
}
