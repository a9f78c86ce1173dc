package machines

import (
	"context"
	"strconv"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/workflow"

	"example.com/provision/dns"
)

// Stale is a machine whose time is up. Volume is 0 if its volume is no longer attached.
type Stale struct {
	Server Server `json:"server"`
	Volume int64  `json:"volume"`
}

// cleanup runs on a schedule. It uses All, because one failed removal is no reason to stop the others.
var cleanup = workflow.Define("cleanup", func(ctx context.Context, run *workflow.Run, _ none) (int, error) {
	stale, err := listStale.Call(ctx, run, "list", none{})
	if err != nil {
		return 0, err
	}
	var children []workflow.Future[none]
	for _, m := range stale {
		children = append(children, removal.Start(ctx, run, workflow.SafeID(m.Server.Name+"-"+id(m.Server.ID)), m))
	}
	_, err = workflow.All(ctx, run, children...)
	return len(stale), err
})

var removal = workflow.Define("removal", func(ctx context.Context, run *workflow.Run, m Stale) (none, error) {
	if _, err := deleteRecord.Call(ctx, run, "dns", dns.Record{Name: m.Server.Name, IP: m.Server.IP}); err != nil {
		return none{}, err
	}
	if m.Volume != 0 {
		if _, err := detachVolume.Call(ctx, run, "detach", Attachment{Server: m.Server.ID, Volume: m.Volume}); err != nil {
			return none{}, err
		}
		if _, err := deleteVolume.Call(ctx, run, "volume", Volume{ID: m.Volume}); err != nil {
			return none{}, err
		}
	}
	return deleteServer.Call(ctx, run, "server", m.Server)
})

var listStale = functool.Define("server.stale", functool.Options{ReadOnly: true}, call(findStale))

func findStale(ctx context.Context, api *hcloud.Client, _ none) ([]Stale, error) {
	expiring := hcloud.ListOpts{LabelSelector: keepLabel}
	servers, err := api.Server.AllWithOpts(ctx, hcloud.ServerListOpts{ListOpts: expiring})
	if err != nil {
		return nil, err
	}
	// The label leaves out any volume that somebody else has attached.
	volumes, err := api.Volume.AllWithOpts(ctx, hcloud.VolumeListOpts{ListOpts: expiring})
	if err != nil {
		return nil, err
	}
	volumeOf := map[int64]int64{}
	for _, v := range volumes {
		if v.Server != nil {
			volumeOf[v.Server.ID] = v.ID
		}
	}
	var stale []Stale
	for _, s := range servers {
		if hours, _ := strconv.Atoi(s.Labels[keepLabel]); hours > 0 && time.Since(s.Created).Hours() > float64(hours) {
			stale = append(stale, Stale{Server: serverOf(s), Volume: volumeOf[s.ID]})
		}
	}
	return stale, nil
}
