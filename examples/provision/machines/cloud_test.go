package machines

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow/workflowtest"

	"example.com/provision/fakecloud"
)

func TestFailedMachineReportsTheReasonAndIsDeleted(t *testing.T) {
	for name, c := range map[string]struct {
		spec      Spec
		loseEvery int
		// event is the line in the fake's log that must appear once.
		event, reason string
	}{
		"no capacity":     {spec: Spec{Type: fakecloud.SoldOut, DiskGB: 10}, event: "refused resource_unavailable", reason: "error during placement"},
		"no volume space": {spec: Spec{Type: "cx23", DiskGB: fakecloud.NoSpaceGB}, event: "refused no_space_left_in_location", reason: "no volume space"},
		"server is gone":  {spec: Spec{Type: fakecloud.Discarded, DiskGB: 10}, event: "created server", reason: "no host is available"},
		"server remains":  {spec: Spec{Type: fakecloud.Unfinished, DiskGB: 10}, event: "created server", reason: "the image could not be written"},
		"attach fails":    {spec: Spec{Type: fakecloud.Unattachable, DiskGB: 10}, event: "failed attach_volume", reason: "the device could not be added"},
		"server remains, response lost": {
			spec: Spec{Type: fakecloud.Unfinished, DiskGB: 10}, loseEvery: 2, event: "created server", reason: "the image could not be written",
		},
	} {
		t.Run(name, func(t *testing.T) {
			log := startCloud(t, time.Now(), fakecloud.Options{Boot: time.Minute, LoseEvery: c.loseEvery})
			_, err := workflowtest.Run(newEnv(t, log), cluster, map[string]Spec{"db": c.spec})
			if !strings.Contains(fmt.Sprint(err), c.reason) {
				t.Errorf("error: %v, want %q", err, c.reason)
			}
			if n := strings.Count(log.String(), c.event); n != 1 {
				t.Errorf("the log has %q %d times, want once:\n%s", c.event, n, log)
			}
			expectResources(t, log, 0)
		})
	}
}

// The table has the SDK's general codes, and those of creating a server and of volumes.
func TestErrorCodeDecidesTheOutcome(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		want  func(error) error
		codes []hcloud.ErrorCode
	}{
		"locked": {
			func(err error) error { return functool.Busy(err.Error(), time.Second) },
			[]hcloud.ErrorCode{"locked", "conflict"},
		},
		"maintenance": {
			func(err error) error { return functool.Busy(err.Error(), time.Minute) },
			[]hcloud.ErrorCode{"maintenance"},
		},
		"not executed": {
			func(err error) error { return functool.NotExecuted(err.Error(), 0) },
			[]hcloud.ErrorCode{"rate_limit_exceeded", "unauthorized", "forbidden"},
		},
		"rejected": {
			func(err error) error { return functool.Reject(err.Error()) },
			[]hcloud.ErrorCode{
				"resource_unavailable", "placement_error", "no_space_left_in_location", "resource_limit_exceeded",
				"invalid_input", "json_error", "invalid_server_type", "unsupported_error", "deprecated_api_endpoint",
				"uniqueness_error", "not_found", "protected", "resource_locked", "volume_already_attached",
			},
		},
		"unknown": {
			func(err error) error { return err },
			[]hcloud.ErrorCode{"service_error", "server_error", "unknown_error", "bad_gateway", "timeout", "robot_unavailable", "a_future_code"},
		},
	} {
		for _, code := range c.codes {
			err := hcloud.Error{Code: code, Message: "refused"}
			if got, want := fmt.Sprintf("%#v", classify(err)), fmt.Sprintf("%#v", c.want(err)); got != want {
				t.Errorf("%s is %s, want %s", code, got, name)
			}
		}
	}
}
