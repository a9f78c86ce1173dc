package httptool

import (
	"fmt"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/httpclient"
)

// Proxy configures an HTTP proxy. In YAML it is "none", "environment" or a
// section.
type Proxy struct {
	// Mode is "none" or "environment", or empty for a section.
	Mode string `yaml:"-"`

	URL          string `yaml:"url"`
	Username     string `yaml:"username"`
	PasswordEnv  string `yaml:"password_env"`
	PasswordFile string `yaml:"password_file"`
	// CAFile replaces the system CAs for an https proxy.
	CAFile string `yaml:"ca_file"`
}

// UnmarshalText sets Mode.
func (p *Proxy) UnmarshalText(text []byte) error {
	switch word := string(text); word {
	case httpclient.ProxyNone, httpclient.ProxyEnvironment:
		*p = Proxy{Mode: word}
		return nil
	default:
		return fmt.Errorf("must be none, environment or a section with url, not %q", word)
	}
}

// distrustProxy wraps the status classifier read. If a proxy may have written x, the wrapper turns conclusive outcomes
// into unknown. The exception is a success whose body is empty or JSON. Other bodies are not trusted, because a
// filtering proxy can return 200 with a block page. Configured rules still take precedence.
func distrustProxy(x response, read func(int) (tools.Kind, string)) func(int) (tools.Kind, string) {
	if !x.Proxied {
		return read
	}
	return func(status int) (tools.Kind, string) {
		kind, why := read(status)
		switch {
		case kind == tools.Succeeded && (len(x.Body) == 0 || document(x) != nil):
			return kind, why
		case kind == tools.InProgress || kind == tools.Unknown:
			return kind, why
		}
		return tools.Unknown, "possibly the proxy's own response (" + why + ")"
	}
}
