// Package configmap reads one Kubernetes ConfigMap and updates it by compare-and-swap.
//
// It needs the verbs get and update on that object. It never creates, lists or watches.
package configmap

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	requestTimeout = 5 * time.Second
	// reloadAfter is how often the credentials are reloaded. The kubelet replaces a token at least two minutes before it
	// expires, so a loaded token is still valid.
	reloadAfter = time.Minute
	// maxResponse leaves room for the JSON encoding of a full ConfigMap, which holds 1 MiB.
	maxResponse = 4 << 20
	// maxRetryAfter keeps one wrong header from suspending the witness for long.
	maxRetryAfter = time.Minute
)

// ErrConflict means that the object has changed since it was read.
var ErrConflict = errors.New("the ConfigMap has changed")

// Client accesses one ConfigMap. It is safe for concurrent use.
type Client struct {
	name, kubeconfig string

	mu       sync.Mutex  // guards the fields below
	session  *session    // nil before the first request and after a failed one
	throttle *retryAfter // the last one received, or nil
}

// retryAfter is a refusal with a Retry-After header.
type retryAfter struct {
	error

	until    time.Time
	rejected bool // the request was not executed
}

// session holds the address and credentials as they were at one time.
type session struct {
	client *http.Client
	url    string
	loaded time.Time
}

// New returns a client for "NAME" or "NAMESPACE/NAME". If kubeconfig is empty, the client finds credentials and the
// default namespace as kubectl does: in KUBECONFIG, ~/.kube/config or the Pod's service account. It reloads them every
// minute, and after any failure other than a conflict or a response with Retry-After.
func New(name, kubeconfig string) *Client { return &Client{name: name, kubeconfig: kubeconfig} }

// Object is one version of the ConfigMap.
type Object struct {
	Data map[string]string
	// fields has metadata.resourceVersion, and everything else that an update must preserve.
	fields map[string]json.RawMessage
}

// Get returns the current version. A request without a resourceVersion is never served stale.
func (c *Client) Get(ctx context.Context) (Object, error) {
	var o Object
	body, err := c.do(ctx, http.MethodGet, nil)
	if err == nil {
		o, err = decode(body)
	}
	if err != nil {
		return Object{}, fmt.Errorf("get ConfigMap %s: %w", c.name, err)
	}
	return o, nil
}

func decode(body []byte) (Object, error) {
	var known struct {
		Metadata struct{ ResourceVersion string }
		Data     map[string]string
	}
	var o Object
	if err := errors.Join(json.Unmarshal(body, &known), json.Unmarshal(body, &o.fields)); err != nil {
		return Object{}, err
	}
	if known.Metadata.ResourceVersion == "" { // an update would be unconditional
		return Object{}, errors.New("the response has no resourceVersion")
	}
	o.Data = known.Data
	return o, nil
}

// Set sets one key if o is still the current version, and otherwise returns ErrConflict. After
// any other error the update may have been applied.
func (c *Client) Set(ctx context.Context, o Object, key, value string) error {
	data, fields := map[string]string{}, maps.Clone(o.fields)
	maps.Copy(data, o.Data)
	data[key] = value
	var body []byte
	var err error
	if fields["data"], err = json.Marshal(data); err == nil {
		body, err = json.Marshal(fields)
	}
	if err == nil {
		_, err = c.do(ctx, http.MethodPut, body)
	}
	if err != nil {
		return fmt.Errorf("update ConfigMap %s: %w", c.name, err)
	}
	return nil
}

// do sends a request, after waiting out any delay from an earlier Retry-After header. If the response has status 429
// and that header, do repeats the request once if ctx allows.
func (c *Client) do(ctx context.Context, method string, body []byte) (response []byte, err error) {
	for range 2 {
		if err := c.awaitRetryAfter(ctx); err != nil {
			return nil, err
		}
		response, err = c.send(ctx, method, body)
		throttle, throttled := errors.AsType[*retryAfter](err)
		if !throttled {
			break
		}
		c.mu.Lock()
		c.throttle = throttle
		c.mu.Unlock()
		if !throttle.rejected {
			break
		}
	}
	return response, err
}

// awaitRetryAfter returns the last refusal at once if its delay outlasts ctx.
func (c *Client) awaitRetryAfter(ctx context.Context) error {
	c.mu.Lock()
	throttle := c.throttle
	c.mu.Unlock()
	if throttle == nil || !time.Now().Before(throttle.until) {
		return nil
	}
	if deadline, ok := ctx.Deadline(); ok && deadline.Before(throttle.until) {
		return throttle
	}
	select {
	case <-ctx.Done():
		return throttle
	case <-time.After(time.Until(throttle.until)):
		return nil
	}
}

func (c *Client) send(ctx context.Context, method string, body []byte) ([]byte, error) {
	s, err := c.current()
	if err != nil {
		return nil, fmt.Errorf("load Kubernetes credentials: %w", err)
	}
	response, err := s.do(ctx, method, body)
	if _, throttled := errors.AsType[*retryAfter](err); err != nil && !throttled && !errors.Is(err, ErrConflict) {
		c.mu.Lock()
		c.session = nil // the token or the CA may have been rotated
		c.mu.Unlock()
	}
	return response, err
}

func (c *Client) current() (_ *session, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.session == nil || time.Since(c.session.loaded) > reloadAfter {
		c.session, err = c.load()
	}
	return c.session, err
}

func (c *Client) load() (*session, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.MigrationRules = c.kubeconfig, nil // migration would write files
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{})
	cfg, err := loader.ClientConfig()
	if clientcmd.IsEmptyConfig(err) {
		return nil, errors.New("none found: mount a service account token or set KUBECONFIG")
	}
	if err != nil {
		return nil, err
	}
	namespace, name, qualified := strings.Cut(c.name, "/")
	if !qualified {
		name = c.name
		if namespace, _, err = loader.Namespace(); err != nil {
			return nil, err
		}
	}
	// Given file names, client-go would keep using a replaced CA for minutes.
	if err := rest.LoadTLSFiles(cfg); err != nil {
		return nil, err
	}
	// With HTTP/2, the request after a timeout would use the same dead connection.
	cfg.NextProtos = []string{"http/1.1"}
	cfg.UserAgent = "leasehold"
	transport, err := rest.TransportFor(cfg)
	if err != nil {
		return nil, err
	}
	server, _, err := rest.DefaultServerUrlFor(cfg)
	if err != nil {
		return nil, err
	}
	return &session{
		client: &http.Client{
			Transport: transport, Timeout: requestTimeout,
			// The transport would send the token to the new address.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		url:    server.JoinPath("api/v1/namespaces", namespace, "configmaps", name).String(),
		loaded: time.Now(),
	}, nil
}

func (s *session) do(ctx context.Context, method string, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, s.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	req.Header.Set("Content-Type", "application/json")
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	switch {
	case err != nil:
		return nil, err
	case resp.StatusCode == http.StatusOK:
		return body, nil
	case resp.StatusCode == http.StatusConflict:
		return nil, ErrConflict
	}
	var status struct{ Message string }
	_ = json.Unmarshal(body, &status) // a proxy's error page has no message
	err = fmt.Errorf("%s returned %s: %.300s", req.URL.Redacted(), resp.Status, status.Message)
	// Retry-After gives the delay in seconds. After a 5xx, an update may have been applied, and repeating it would
	// report a conflict. So only a request with status 429 is repeated. Otherwise the delay just applies to later
	// requests.
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	if seconds <= 0 {
		return nil, err
	}
	delay := time.Duration(min(seconds, int(maxRetryAfter/time.Second))) * time.Second
	return nil, &retryAfter{err, time.Now().Add(delay), resp.StatusCode == http.StatusTooManyRequests}
}
