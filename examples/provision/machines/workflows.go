package machines

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/leasehold/leasehold/pkg/workflow"

	"example.com/provision/dns"
)

// Spec describes a machine. The cleanup removes it after KeepHours, unless that is 0.
type Spec struct {
	Name      string `json:"name,omitempty"`
	Type      string `json:"type"`
	DiskGB    int    `json:"disk_gb"`
	KeepHours int    `json:"keep_hours,omitempty"`
}

const largestWithoutApproval = 4

var approval = workflow.Signal[bool]("approve")

// cluster gets its machines by name, and creates all or none. If one fails, the others are stopped and undone.
var cluster = workflow.Define("cluster", func(ctx context.Context, run *workflow.Run, specs map[string]Spec) ([]Server, error) {
	if len(specs) > largestWithoutApproval {
		approved, err := approval.Ask(ctx, run, "approval", fmt.Sprintf("Create %d machines?", len(specs))).Get(ctx)
		if err != nil {
			return nil, err
		}
		if !approved {
			return nil, workflow.Fail(errors.New("the cluster was not approved"))
		}
	}
	if err := workflow.Publish(ctx, run, "creating", "status", "creating"); err != nil {
		return nil, err
	}
	// No machine uses another, so a slow or refused delete need not delay the rest.
	options := workflow.ChildOptions{IndependentUndo: true}
	var children []workflow.Future[Server]
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		spec := specs[name]
		spec.Name = name
		children = append(children, machine.StartWith(ctx, run, workflow.SafeID("machine-"+name), spec, options))
	}
	servers, err := workflow.AllOrError(ctx, run, "machines", children...)
	if err != nil {
		return nil, err
	}
	return servers, workflow.Publish(ctx, run, "ready", "status", "ready")
})

var machine = workflow.Define("machine", func(ctx context.Context, run *workflow.Run, spec Spec) (Server, error) {
	volume, err := createVolume.Call(ctx, run, "volume", spec)
	if err != nil {
		return Server{}, err
	}
	server, err := createServer.Call(ctx, run, "server", spec) // returns when the boot has ended
	if err != nil {
		return Server{}, err
	}
	if server.Failure != "" {
		return Server{}, workflow.Fail(fmt.Errorf("create server %s: %s", server.Name, server.Failure))
	}
	if !server.Running {
		return Server{}, workflow.Fail(fmt.Errorf("server %s did not boot", server.Name))
	}
	if _, err := attachVolume.Call(ctx, run, "attach", Attachment{Server: server.ID, Volume: volume.ID}); err != nil {
		return Server{}, err
	}
	_, err = createRecord.Call(ctx, run, "dns", dns.Record{Name: server.Name, IP: server.IP})
	return server, err
})
