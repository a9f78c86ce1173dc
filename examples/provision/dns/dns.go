// Package dns is an adapter for A records at DigitalOcean. A record has no label, so the adapter recognises
// its own by name and address. That is safe for the address of a new server.
package dns

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/digitalocean/godo"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// Record is a request and its result. Without ID, a delete searches for the record, and can miss a new one.
type Record struct {
	ID   int    `json:"id,omitempty"`
	Name string `json:"name"`
	IP   string `json:"ip"`
}

type adapter struct {
	Settings

	sender *sendonce.Client
}

func (a *adapter) RequestTimeout() time.Duration { return timeout }

func (a *adapter) Call(ctx context.Context, req tools.Request) tools.Outcome {
	var r Record
	if err := json.Unmarshal(req.Body, &r); err != nil {
		return tools.Outcome{Kind: tools.Rejected, Detail: "invalid request: " + err.Error()}
	}
	api, err := a.client(ctx)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return tools.Outcome{Kind: tools.NotSent, Detail: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if a.Delete {
		return a.delete(ctx, api, r)
	}
	created, _, err := api.Domains.CreateRecord(ctx, a.Zone, &godo.DomainRecordEditRequest{Type: "A", Name: r.Name, Data: r.IP})
	if err != nil {
		return failed(err)
	}
	return succeeded(r, created.ID)
}

func (a *adapter) delete(ctx context.Context, api *godo.Client, r Record) tools.Outcome {
	id, err := a.find(ctx, api, r)
	if err != nil {
		return tools.Outcome{Kind: tools.NotExecuted, Detail: err.Error()}
	}
	if id != 0 {
		if _, err := api.Domains.DeleteRecord(ctx, a.Zone, id); err != nil && statusOf(err) != http.StatusNotFound {
			return failed(err)
		}
	}
	return succeeded(r, id)
}

func (a *adapter) Query(ctx context.Context, req tools.Request) tools.Outcome {
	var r Record
	api, err := a.client(ctx)
	if err = errors.Join(err, json.Unmarshal(req.Body, &r)); err != nil {
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error()}
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch id, err := a.find(ctx, api, r); {
	case err != nil:
		return tools.Outcome{Kind: tools.Unknown, Detail: err.Error()}
	case a.Delete && id == 0, !a.Delete && id != 0:
		return succeeded(r, id)
	}
	return tools.Outcome{Kind: tools.Absent}
}

// find returns the record's id, or 0 if it does not exist.
func (a *adapter) find(ctx context.Context, api *godo.Client, r Record) (int, error) {
	if a.Delete && r.ID != 0 {
		_, _, err := api.Domains.Record(ctx, a.Zone, r.ID)
		if statusOf(err) == http.StatusNotFound {
			return 0, nil
		}
		return r.ID, err
	}
	records, response, err := api.Domains.RecordsByName(ctx, a.Zone, r.Name+"."+a.Zone, &godo.ListOptions{PerPage: 200})
	if err != nil {
		return 0, err
	}
	for _, found := range records {
		if found.Data == r.IP {
			return found.ID, nil
		}
	}
	if response.Links != nil && !response.Links.IsLastPage() {
		return 0, errors.New("the name has more than one page of records")
	}
	return 0, nil
}

// client does not use godo.NewFromToken, which retries requests.
func (a *adapter) client(ctx context.Context) (*godo.Client, error) {
	token, err := a.Token.Read(ctx)
	if err != nil {
		return nil, err
	}
	return godo.New(a.sender.HTTPClient(), godo.SetBaseURL(a.Endpoint), godo.SetRequestHeaders(map[string]string{"Authorization": "Bearer " + token}))
}

func succeeded(r Record, id int) tools.Outcome {
	o := tools.Outcome{Kind: tools.Succeeded}
	if id != 0 {
		r.ID, o.RemoteID = id, strconv.Itoa(id)
	}
	o.Result, _ = json.Marshal(r) // it always encodes
	return o
}

// failed says what the error of a write proves.
func failed(err error) tools.Outcome {
	kind := tools.Unknown
	switch status := statusOf(err); {
	case errors.Is(err, sendonce.ErrNotSent):
		kind = tools.NotSent
	case status == http.StatusTooManyRequests, status == http.StatusUnauthorized, status == http.StatusForbidden:
		kind = tools.NotExecuted
	case status == http.StatusUnprocessableEntity:
		kind = tools.Rejected
	}
	return tools.Outcome{Kind: kind, Detail: err.Error()}
}

func statusOf(err error) int {
	if refusal, ok := errors.AsType[*godo.ErrorResponse](err); ok {
		return refusal.Response.StatusCode
	}
	return 0
}
