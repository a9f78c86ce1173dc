package machines

import (
	"context"
	"strconv"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// acceptedAction reads the action whose id was passed to InProgress. It returns nil if there is none.
//
// The API accepts a write, and does the work in an action. If that fails, only the action has the reason.
func acceptedAction(ctx context.Context, api *hcloud.Client) (*hcloud.Action, error) {
	remoteID := functool.Request(ctx).RemoteID
	if remoteID == "" {
		return nil, nil
	}
	actionID, err := strconv.ParseInt(remoteID, 10, 64)
	if err != nil {
		return nil, err
	}
	action, _, err := api.Action.GetByID(ctx, actionID)
	return action, err
}

// rejectIfFailed is the result of a lookup that has found no effect of an action, which may be nil.
func rejectIfFailed(action *hcloud.Action) error {
	if action != nil && action.Status == hcloud.ActionStatusError {
		return functool.Reject(action.Error().Error())
	}
	return functool.ErrAbsent
}

// resourceOf returns the id of the action's resource of a type.
func resourceOf(action *hcloud.Action, kind hcloud.ActionResourceType) int64 {
	for _, resource := range action.Resources {
		if resource.Type == kind {
			return resource.ID
		}
	}
	return 0
}
