package machines

import (
	"context"
	"fmt"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// Server is the result of a create, and the request of its delete.
type Server struct {
	ID      int64  `json:"id"`
	Name    string `json:"name"`
	IP      string `json:"ip"`
	Running bool   `json:"running"`
	// Failure is the error of the action that created the server.
	Failure string `json:"failure,omitempty"`
}

const longestBoot = 15 * time.Minute

var createServer = functool.Define("server.create", creates, call(newServer)).WithQuery(lookup(findServer)).WithInheritedUndo(deleteServer)

var deleteServer = functool.Define("server.delete", repeatable, call(dropServer)).WithQuery(lookup(serverIsGone))

func newServer(ctx context.Context, api *hcloud.Client, spec Spec) (Server, error) {
	opts := hcloud.ServerCreateOpts{
		Name: spec.Name, Labels: labels(ctx, spec), ServerType: &hcloud.ServerType{Name: spec.Type},
		Image: &hcloud.Image{Name: "debian-13"}, Location: &hcloud.Location{Name: location},
	}
	if err := opts.Validate(); err != nil {
		return Server{}, functool.Reject(err.Error())
	}
	created, _, err := api.Server.Create(ctx, opts)
	if err != nil {
		return Server{}, err
	}
	return afterBoot(created.Server, created.Action)
}

func findServer(ctx context.Context, api *hcloud.Client, _ Spec) (Server, error) {
	action, err := acceptedAction(ctx, api)
	if action == nil && err == nil {
		action, err = findCreateAction(ctx, api) // by the server's label
	}
	if err != nil {
		return Server{}, err
	}
	if action.Status == hcloud.ActionStatusRunning && time.Since(action.Started) < longestBoot {
		return Server{}, functool.InProgress(id(action.ID), 5*time.Second)
	}
	s, _, err := api.Server.GetByID(ctx, resourceOf(action, hcloud.ActionResourceTypeServer))
	if err != nil {
		return Server{}, err
	}
	if s == nil {
		return Server{}, rejectIfFailed(action)
	}
	return afterBoot(s, action)
}

// findCreateAction serves a call whose response was lost. It returns ErrAbsent if the call has no server.
func findCreateAction(ctx context.Context, api *hcloud.Client) (*hcloud.Action, error) {
	found, err := api.Server.AllWithOpts(ctx, hcloud.ServerListOpts{ListOpts: ofThisCall(ctx)})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, functool.ErrAbsent
	}
	actions, err := api.Server.Action.AllFor(ctx, found[0], hcloud.ActionListOpts{})
	if err != nil {
		return nil, err
	}
	for _, action := range actions {
		if action.Command == "create_server" {
			return action, nil
		}
	}
	return nil, fmt.Errorf("server %d has no create_server action", found[0].ID)
}

// afterBoot also returns a server whose action or boot has failed. It exists, and a rejection would skip its undo.
func afterBoot(s *hcloud.Server, action *hcloud.Action) (Server, error) {
	server := serverOf(s)
	if err := action.Error(); err != nil {
		server.Running, server.Failure = false, err.Error()
	} else if !server.Running && time.Since(s.Created) < longestBoot {
		return Server{}, functool.InProgress(id(action.ID), 5*time.Second)
	}
	return server, nil
}

func serverOf(s *hcloud.Server) Server {
	return Server{ID: s.ID, Name: s.Name, IP: s.PublicNet.IPv4.IP.String(), Running: s.Status == hcloud.ServerStatusRunning}
}

func dropServer(ctx context.Context, api *hcloud.Client, s Server) (none, error) {
	if _, _, err := api.Server.DeleteWithResult(ctx, &hcloud.Server{ID: s.ID}); err != nil {
		return none{}, ignoreNotFound(err)
	}
	return none{}, functool.InProgress("", time.Second)
}

func serverIsGone(ctx context.Context, api *hcloud.Client, s Server) (none, error) {
	found, _, err := api.Server.GetByID(ctx, s.ID)
	if found == nil {
		return none{}, err
	}
	if found.Status == hcloud.ServerStatusDeleting {
		return none{}, functool.InProgress("", 5*time.Second)
	}
	return none{}, functool.ErrAbsent // the delete has had no effect
}
