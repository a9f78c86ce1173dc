// Package httppreview lets package control preview the request that an HTTP tool would send. It exists so that package
// httptool need not export anything for that.
package httppreview

import (
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Query asks for a preview of Request. Pass a *Query, instead of the tool's settings, to Describe of httptool's
// factory. Describe then fills in Call and Unsent. It sends nothing and reads no secrets.
type Query[Settings any] struct {
	Settings *Settings
	Request  tools.Request

	// Call has "***" for secrets and masked fields.
	Call sendonce.Request
	// Unsent has the JSON Pointers of the fields that the call leaves out, even after an error.
	Unsent []string
}
