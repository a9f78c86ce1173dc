package fakecloud

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/digitalocean/godo"
)

// Reserved ends a name that DNS rejects.
const Reserved = "reserved"

func (c *cloud) addRecordRoutes() {
	const records = " /v2/domains/{zone}/records"
	c.routes.HandleFunc("POST"+records, func(w http.ResponseWriter, r *http.Request) {
		var in godo.DomainRecordEditRequest
		if json.NewDecoder(r.Body).Decode(&in) != nil || strings.HasSuffix(in.Name, Reserved) {
			c.refuse(w, http.StatusUnprocessableEntity, "unprocessable_entity", "the name is not allowed")
			return
		}
		respond(w, "domain_record", recordOf(c.create(&resource{kind: "record", name: in.Name, ip: in.Data})))
	})
	c.routes.HandleFunc("GET"+records, func(w http.ResponseWriter, r *http.Request) {
		var found []godo.DomainRecord
		for _, res := range c.list("record") {
			if res.name+"."+r.PathValue("zone") == r.FormValue("name") {
				found = append(found, recordOf(res))
			}
		}
		respond(w, "domain_records", found)
	})
	c.handleResource("GET"+records+"/{id}", "record", func(w http.ResponseWriter, _ *http.Request, res *resource) {
		respond(w, "domain_record", recordOf(res))
	})
	c.handleResource("DELETE"+records+"/{id}", "record", c.delete)
}

func recordOf(res *resource) godo.DomainRecord {
	return godo.DomainRecord{ID: int(res.id), Type: "A", Name: res.name, Data: res.ip}
}
