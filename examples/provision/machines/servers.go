package machines

import (
	"context"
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
	return afterBoot(created.Server)
}

func findServer(ctx context.Context, api *hcloud.Client, _ Spec) (Server, error) {
	found, err := api.Server.AllWithOpts(ctx, hcloud.ServerListOpts{ListOpts: ofThisCall(ctx)})
	if err != nil {
		return Server{}, err
	}
	if len(found) == 0 {
		return Server{}, functool.ErrAbsent
	}
	return afterBoot(found[0])
}

// afterBoot also returns a server that has failed to boot. It exists, and a rejection would skip its undo.
func afterBoot(s *hcloud.Server) (Server, error) {
	if s.Status != hcloud.ServerStatusRunning && time.Since(s.Created) < longestBoot {
		return Server{}, functool.InProgress(id(s.ID), 5*time.Second)
	}
	return serverOf(s), nil
}

func serverOf(s *hcloud.Server) Server {
	return Server{ID: s.ID, Name: s.Name, IP: s.PublicNet.IPv4.IP.String(), Running: s.Status == hcloud.ServerStatusRunning}
}

func dropServer(ctx context.Context, api *hcloud.Client, s Server) (none, error) {
	_, _, err := api.Server.DeleteWithResult(ctx, &hcloud.Server{ID: s.ID})
	return none{}, ignoreNotFound(err)
}

func serverIsGone(ctx context.Context, api *hcloud.Client, s Server) (none, error) {
	found, _, err := api.Server.GetByID(ctx, s.ID)
	if found != nil {
		return none{}, functool.ErrAbsent // the delete has had no effect
	}
	return none{}, err
}
