package fakecloud

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud/schema"
)

// Server types with a fault.
const (
	// OverQuota is rejected.
	OverQuota = "over-quota"
	// Broken is created, but never boots.
	Broken = "broken"
	// SoldOut is refused, because the location has no capacity.
	SoldOut = "sold-out"
	// Discarded is accepted. Its action then fails, and the server disappears.
	Discarded = "discarded"
	// Unfinished is accepted. Its action then fails, and the server stays, switched off.
	Unfinished = "unfinished"
	// Unattachable boots, but each action that attaches a volume to it fails.
	Unattachable = "unattachable"
	// Protected boots, but its delete is rejected.
	Protected = "protected"
)

// NoSpaceGB is the size of a volume for which the location has no space.
const NoSpaceGB = 10240

func (c *cloud) addMachineRoutes() {
	c.routes.HandleFunc("POST /v1/servers", c.createServer)
	c.routes.HandleFunc("POST /v1/volumes", c.createVolume)
	addCommonRoutes(c, "server", c.serverOf)
	addCommonRoutes(c, "volume", c.volumeOf)
	c.handleResource("POST /v1/volumes/{id}/actions/attach", "volume", c.attach)
	c.handleResource("POST /v1/volumes/{id}/actions/detach", "volume", func(w http.ResponseWriter, _ *http.Request, volume *resource) {
		c.move(w, volume, 0, "detach")
	})
}

func addCommonRoutes[T any](c *cloud, kind string, view func(*resource) T) {
	c.routes.HandleFunc("GET /v1/"+kind+"s", func(w http.ResponseWriter, r *http.Request) {
		label, value, hasValue := strings.Cut(r.FormValue("label_selector"), "=")
		var found []T
		for _, res := range c.list(kind) {
			if !hasValue || res.labels[label] == value {
				found = append(found, view(res))
			}
		}
		respond(w, kind+"s", found)
	})
	c.handleResource("GET /v1/"+kind+"s/{id}", kind, func(w http.ResponseWriter, _ *http.Request, res *resource) { respond(w, kind, view(res)) })
	c.handleResource("DELETE /v1/"+kind+"s/{id}", kind, c.delete)
}

type createRequest struct {
	Name   string            `json:"name"`
	Labels map[string]string `json:"labels"`
	Type   string            `json:"server_type"`
	Size   int               `json:"size"`
}

func (c *cloud) createServer(w http.ResponseWriter, r *http.Request) {
	var in createRequest
	switch err := json.NewDecoder(r.Body).Decode(&in); {
	case err != nil:
		c.refuse(w, http.StatusBadRequest, "json_error", err.Error())
	case in.Type == OverQuota:
		c.refuse(w, http.StatusForbidden, "resource_limit_exceeded", "the project has too many cores")
	case in.Type == SoldOut:
		c.refuse(w, http.StatusPreconditionFailed, "resource_unavailable", "error during placement")
	default:
		server := c.create(&resource{
			kind: "server", name: in.Name, labels: in.Labels, ip: fmt.Sprintf("10.0.%d.%d", c.lastID/256%256, c.lastID%256),
			serverType: in.Type, lockedUntil: c.now.Add(rand.N(c.Boot + 1)),
		})
		a := c.start("create_server", server)
		switch in.Type {
		case Discarded:
			a.failure, a.discards = &schema.ActionError{Code: "resource_unavailable", Message: "no host is available"}, true
		case Unfinished:
			a.failure = &schema.ActionError{Code: "action_failed", Message: "the image could not be written"}
		}
		_ = json.NewEncoder(w).Encode(schema.ServerCreateResponse{Server: c.serverOf(server), Action: a.Action})
	}
}

func (c *cloud) createVolume(w http.ResponseWriter, r *http.Request) {
	var in createRequest
	if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
		c.refuse(w, http.StatusBadRequest, "json_error", err.Error())
		return
	}
	if in.Size >= NoSpaceGB {
		c.refuse(w, http.StatusUnprocessableEntity, "no_space_left_in_location", "there is no volume space left in the location")
		return
	}
	respond(w, "volume", c.volumeOf(c.create(&resource{kind: "volume", name: in.Name, labels: in.Labels, lockedUntil: c.now.Add(c.Action)})))
}

func (c *cloud) attach(w http.ResponseWriter, r *http.Request, volume *resource) {
	var in schema.VolumeActionAttachVolumeRequest
	err := json.NewDecoder(r.Body).Decode(&in)
	switch server := c.resources[in.Server]; {
	case err != nil || server == nil:
		c.refuse(w, http.StatusNotFound, "not_found", "no such server")
	case c.isLocked(server):
		c.refuse(w, http.StatusLocked, "locked", "the server is booting")
	case c.resources[volume.server] != nil:
		c.refuse(w, http.StatusConflict, "volume_already_attached", "the volume is attached")
	case server.serverType == Unattachable:
		volume.formerServer, volume.lockedUntil = 0, c.now.Add(c.Action)
		a := c.start("attach_volume", volume)
		a.failure = &schema.ActionError{Code: "action_failed", Message: "the device could not be added"}
		respond(w, "action", a.Action)
	default:
		c.move(w, volume, server.id, "attach")
	}
}

// move starts the action that attaches or detaches a volume.
func (c *cloud) move(w http.ResponseWriter, volume *resource, server int64, verb string) {
	volume.formerServer, volume.server, volume.lockedUntil = volume.server, server, c.now.Add(c.Action)
	fmt.Fprintln(c.Log, verb+"ed volume", volume.name)
	respond(w, "action", c.start(verb+"_volume", volume).Action)
}

func (c *cloud) serverOf(res *resource) schema.Server {
	s := schema.Server{ID: res.id, Name: res.name, Labels: res.labels, Created: res.created, Status: "initializing"}
	s.PublicNet.IPv4.IP = res.ip
	if res.deleting {
		s.Status = "deleting"
		return s
	}
	if c.isLocked(res) || res.serverType == Broken || res.serverType == Discarded {
		return s
	}
	if res.serverType == Unfinished {
		s.Status = "off"
		return s
	}
	if !res.noticed {
		fmt.Fprintf(c.Log, "%s booted in %.1f s, and was seen %.1f s later\n",
			res.name, res.lockedUntil.Sub(res.created).Seconds(), c.now.Sub(res.lockedUntil).Seconds())
	}
	s.Status, res.noticed = "running", true
	return s
}

func (c *cloud) volumeOf(res *resource) schema.Volume {
	v := schema.Volume{ID: res.id, Name: res.name, Labels: res.labels, Created: res.created}
	server := res.server
	if c.isLocked(res) {
		server = res.formerServer
	}
	if c.resources[server] != nil {
		v.Server = &server
	}
	return v
}
