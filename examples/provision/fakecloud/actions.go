package fakecloud

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/hetznercloud/hcloud-go/v2/hcloud/schema"
)

// action is the background work of an accepted request. It can still be read after its resource is gone.
type action struct {
	schema.Action

	resource *resource
	// failure is the error that it ends with, or nil. If discards is set, the resource is deleted then.
	failure  *schema.ActionError
	discards bool
}

func (c *cloud) addActionRoutes() {
	c.routes.HandleFunc("GET /v1/actions/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, _ := strconv.ParseInt(r.PathValue("id"), 10, 64)
		if a := c.actions[id]; a != nil {
			respond(w, "action", a.Action)
			return
		}
		c.refuse(w, http.StatusNotFound, "not_found", "no such action")
	})
	c.handleResource("GET /v1/servers/{id}/actions", "server", func(w http.ResponseWriter, _ *http.Request, server *resource) {
		var found []schema.Action
		for _, a := range c.actions {
			if a.resource == server {
				found = append(found, a.Action)
			}
		}
		respond(w, "actions", found)
	})
}

// start begins an action, which runs until its resource is unlocked.
func (c *cloud) start(command string, res *resource) *action {
	c.lastID++
	a := &action{resource: res, Action: schema.Action{
		ID: c.lastID, Command: command, Status: "running", Started: c.now,
		Resources: []schema.ActionResourceReference{{ID: res.id, Type: res.kind}},
	}}
	c.actions[a.ID] = a
	return a
}

func (c *cloud) finishActions() {
	for _, a := range c.actions {
		if a.Status != "running" || c.isLocked(a.resource) {
			continue
		}
		a.Status, a.Error, a.Finished = "success", a.failure, new(a.resource.lockedUntil)
		if a.failure != nil {
			a.Status = "error"
			fmt.Fprintln(c.Log, "failed", a.Command, a.resource.name)
		}
		if a.discards {
			c.remove(a.resource)
		}
	}
}
