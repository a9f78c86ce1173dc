package machines

import (
	"context"
	"errors"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// Volume is the result of a create, and the request of its delete.
type Volume struct {
	ID int64 `json:"id"`
}

// Attachment connects a volume to a server.
type Attachment struct {
	Server int64 `json:"server"`
	Volume int64 `json:"volume"`
}

var (
	createVolume = functool.Define("volume.create", creates, call(newVolume)).WithQuery(lookup(findVolume)).WithInheritedUndo(deleteVolume)
	deleteVolume = functool.Define("volume.delete", repeatable, call(dropVolume)).WithQuery(lookup(volumeIsGone))
	attachVolume = functool.Define("volume.attach", attaches, call(attach)).WithQuery(lookup(isAttached)).WithInheritedUndo(detachVolume)
	detachVolume = functool.Define("volume.detach", repeatable, call(detach)).WithQuery(lookup(isDetached))
)

// newVolume does not wait for the volume. A call that needs it too early finds it locked, and is sent again.
func newVolume(ctx context.Context, api *hcloud.Client, spec Spec) (Volume, error) {
	opts := hcloud.VolumeCreateOpts{Name: spec.Name, Size: spec.DiskGB, Labels: labels(ctx, spec), Location: &hcloud.Location{Name: location}}
	if err := opts.Validate(); err != nil {
		return Volume{}, functool.Reject(err.Error())
	}
	created, _, err := api.Volume.Create(ctx, opts)
	if err != nil {
		return Volume{}, err
	}
	return Volume{ID: created.Volume.ID}, nil
}

func findVolume(ctx context.Context, api *hcloud.Client, _ Spec) (Volume, error) {
	found, err := api.Volume.AllWithOpts(ctx, hcloud.VolumeListOpts{ListOpts: ofThisCall(ctx)})
	if err != nil {
		return Volume{}, err
	}
	if len(found) == 0 {
		return Volume{}, functool.ErrAbsent
	}
	return Volume{ID: found[0].ID}, nil
}

func dropVolume(ctx context.Context, api *hcloud.Client, v Volume) (none, error) {
	_, err := api.Volume.Delete(ctx, &hcloud.Volume{ID: v.ID})
	return none{}, ignoreNotFound(err)
}

func volumeIsGone(ctx context.Context, api *hcloud.Client, v Volume) (none, error) {
	found, _, err := api.Volume.GetByID(ctx, v.ID)
	if found != nil {
		return none{}, functool.ErrAbsent
	}
	return none{}, err
}

// attach looks first, because the API refuses to attach a volume twice.
func attach(ctx context.Context, api *hcloud.Client, a Attachment) (Attachment, error) {
	if _, err := isAttached(ctx, api, a); !errors.Is(err, functool.ErrAbsent) {
		return a, err
	}
	action, _, err := api.Volume.Attach(ctx, &hcloud.Volume{ID: a.Volume}, &hcloud.Server{ID: a.Server})
	if err != nil {
		return a, err
	}
	return a, functool.InProgress(id(action.ID), time.Second)
}

func isAttached(ctx context.Context, api *hcloud.Client, a Attachment) (Attachment, error) {
	v, _, err := api.Volume.GetByID(ctx, a.Volume)
	if err != nil || a.holdsFor(v) {
		return a, err
	}
	action, err := acceptedAction(ctx, api)
	if err != nil {
		return a, err
	}
	return a, rejectIfFailed(action)
}

// detach looks first, so that it leaves a volume alone that has moved to another server.
func detach(ctx context.Context, api *hcloud.Client, a Attachment) (none, error) {
	if _, err := isDetached(ctx, api, a); !errors.Is(err, functool.ErrAbsent) {
		return none{}, err
	}
	action, _, err := api.Volume.Detach(ctx, &hcloud.Volume{ID: a.Volume})
	if err != nil {
		return none{}, ignoreNotFound(err)
	}
	return none{}, functool.InProgress(id(action.ID), time.Second)
}

func isDetached(ctx context.Context, api *hcloud.Client, a Attachment) (none, error) {
	v, _, err := api.Volume.GetByID(ctx, a.Volume)
	if a.holdsFor(v) {
		return none{}, functool.ErrAbsent
	}
	return none{}, err
}

func (a Attachment) holdsFor(v *hcloud.Volume) bool {
	return v != nil && v.Server != nil && v.Server.ID == a.Server
}
