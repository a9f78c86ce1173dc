package httptool

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// checker collects configuration errors, each prefixed with its YAML key.
type checker struct{ errs []error }

func (c *checker) add(key string, err error) {
	if err != nil {
		c.errs = append(c.errs, fmt.Errorf("%s: %w", key, err))
	}
}

func (c *checker) refuse(key, format string, args ...any) {
	c.add(key, fmt.Errorf(format, args...))
}

// url validates a URL template. Placeholders are not allowed before the path, because a request
// must not choose the host that receives the tool's credentials.
func (c *checker) url(key, raw string, allowed []string) template {
	if raw == "" {
		c.refuse(key, "is missing")
		return template{}
	}
	t, err := parseTemplate(raw, inURL, allowed...)
	if err != nil {
		c.add(key, err)
		return t
	}
	head := ""
	if len(t.parts) > 0 {
		head = t.parts[0].literal
	}
	scheme, rest, _ := strings.Cut(head, "://")
	host, _, whole := strings.Cut(rest, "/")
	u, err := url.Parse(scheme + "://" + host)
	switch {
	case scheme != "http" && scheme != "https":
		c.refuse(key, "must begin with http:// or https://")
	case !whole && len(t.parts) > 1:
		c.refuse(key, "has a placeholder in its host")
	case err != nil:
		c.refuse(key, "cannot be read")
	case u.Hostname() == "":
		c.refuse(key, "has no host")
	case u.User != nil:
		c.refuse(key, "must not hold a password: use auth.basic, or a header with value_env or value_file")
	case strings.Contains(raw, "#"):
		c.refuse(key, "has a fragment, which is never sent")
	case t.sharesTenantSegment():
		c.refuse(key, "has ${tenant} and another placeholder in one path segment, which could then name another tenant")
	}
	return t
}

func (c *checker) pointer(key, pointer string) { c.add(key, protocol.ValidatePointer(pointer)) }

func (c *checker) place(key string, p Place) Place {
	if p.Header != "" {
		c.headerName(key+".header", p.Header)
	}
	c.pointer(key+".pointer", p.Pointer)
	return p
}

// ownHeader reports whether the transport controls a header. Expect is included because it would
// add a wait and another way to lose the request.
func ownHeader(name string) bool {
	switch http.CanonicalHeaderKey(name) {
	case "Connection", "Content-Length", "Content-Type", "Expect", "Host", "Keep-Alive",
		"Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return true
	}
	return false
}

func (c *checker) headerName(key, name string) {
	token := func(r rune) bool {
		return r > 0x20 && r < 0x7f && !strings.ContainsRune(`()<>@,;:\"/[]?={}`, r)
	}
	switch {
	case name == "":
		c.refuse(key, "is missing")
	case strings.ContainsFunc(name, func(r rune) bool { return !token(r) }):
		c.refuse(key, "%q is not a valid header name", name)
	case strings.EqualFold(name, "Content-Type"):
		c.refuse(key, "set content_type instead")
	case ownHeader(name):
		c.refuse(key, "%s belongs to the connection and cannot be set", name)
	}
}

// The key formats. Their output must never change. See protocol.ShortKey.
const (
	formatRaw    = "raw"
	formatQuoted = "quoted"
	formatUUID   = "uuid"
	formatShort  = "short"
	// formatUUID4 is formatUUID with version 4, for services that accept no other version.
	formatUUID4    = "uuid4"
	formatDNSLabel = "dns_label"
)

func (c *checker) key(k Key) func(protocol.OperationID) (string, error) {
	switch k.Format {
	case formatRaw:
		return func(id protocol.OperationID) (string, error) { return string(id), nil }
	case formatQuoted:
		return func(id protocol.OperationID) (string, error) { return string(quote(string(id))), nil }
	case formatUUID:
		return func(id protocol.OperationID) (string, error) { return protocol.UUIDKey(id), nil }
	case formatUUID4:
		return func(id protocol.OperationID) (string, error) {
			uuid := protocol.UUIDKey(id)
			return uuid[:14] + "4" + uuid[15:], nil
		}
	case formatDNSLabel:
		if _, err := protocol.DNSLabelKey("probe", k.Prefix); err != nil {
			c.refuse("key.prefix", "must be 1 to %d of a-z 0-9 - and begin with a letter, not %q", protocol.MaxDNSLabelStart, k.Prefix)
		}
		return func(id protocol.OperationID) (string, error) { return protocol.DNSLabelKey(id, k.Prefix) }
	case formatShort:
		if _, err := protocol.ShortKey("probe", k.Length); err != nil {
			c.refuse("key.length", "must be at least %d, not %d", protocol.MinShortKey, k.Length)
		}
		return func(id protocol.OperationID) (string, error) { return protocol.ShortKey(id, k.Length) }
	}
	c.refuse("key.format", "%q is not raw, quoted, uuid, uuid4, short or dns_label", k.Format)
	return nil
}
