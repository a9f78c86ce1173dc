package config

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
	"github.com/leasehold/leasehold/pkg/tools/callback"
)

// Callback is the callback section of a tool.
type Callback struct {
	// Secrets are the accepted secrets. Any one of them can sign a message.
	Secrets []SecretSource `yaml:"secrets"`
	// Window is how far a message's timestamp may be in the past or future.
	Window time.Duration `yaml:"window"`
}

// SecretSource names either an environment variable or a file.
type SecretSource struct {
	Env  string `yaml:"env,omitempty"`
	File string `yaml:"file,omitempty"`
}

const (
	minCallbackWindow = time.Second
	maxCallbackWindow = time.Hour
	maxSecrets        = 4
)

// readCallback parses the section strictly. It reads no secrets, because only the receiving process
// has them.
func readCallback(n *yaml.Node) (*Callback, error) {
	if n.Kind != yaml.MappingNode {
		return nil, errors.New("must be a section with secrets and window" + notThis(n))
	}
	c := Callback{Window: callback.DefaultWindow}
	if err := decodeSettings(n, "callback", &c); err != nil {
		return nil, err
	}
	if len(c.Secrets) == 0 {
		return nil, errors.New("secrets: at least one is required to verify callbacks")
	}
	if len(c.Secrets) > maxSecrets {
		return nil, fmt.Errorf("secrets: has %d entries; the limit is %d", len(c.Secrets), maxSecrets)
	}
	for i, s := range c.Secrets {
		if (s.Env == "") == (s.File == "") {
			return nil, fmt.Errorf("secrets[%d]: must have exactly one of env and file", i)
		}
	}
	if c.Window < minCallbackWindow || c.Window > maxCallbackWindow {
		return nil, fmt.Errorf("window: must be between %s and %s, not %s",
			display(minCallbackWindow), display(maxCallbackWindow), display(c.Window))
	}
	return &c, nil
}

// Open reads the secrets. Files are reread on each call, so rotation needs no restart. Errors name
// the source and contain no secrets.
func (c *Callback) Open() ([][]byte, error) {
	var out [][]byte
	for i, s := range c.Secrets {
		text, err := s.read()
		if err == nil && len(text) < callback.MinSecret {
			err = fmt.Errorf("has %d bytes; a secret needs at least %d", len(text), callback.MinSecret)
		}
		if err != nil {
			return nil, fmt.Errorf("callback.secrets[%d]: %w", i, err)
		}
		out = append(out, []byte(text))
	}
	return out, nil
}

func (s SecretSource) read() (string, error) {
	if s.Env != "" {
		if text := os.Getenv(s.Env); text != "" {
			return text, nil
		}
		return "", fmt.Errorf("environment variable %s is empty", s.Env)
	}
	b, err := document.ReadFile(s.File)
	if err != nil {
		return "", err
	}
	return strings.TrimSuffix(strings.TrimSuffix(string(b), "\n"), "\r"), nil
}

func (c *Callback) environment() []string {
	var names []string
	for _, s := range c.Secrets {
		if s.Env != "" {
			names = append(names, s.Env)
		}
	}
	return names
}

func (c *Config) validateCertificate(section, cert, key string, p *problems) {
	if (cert == "") != (key == "") {
		p.add(section+"tls_cert_file", c.places[section+"tls_cert_file"],
			"and "+section+"tls_key_file must both be set, or neither")
	}
}

// validateCallbacks checks the requirements of the callback listener.
func (c *Config) validateCallbacks(role Role, p *problems) {
	const section = "reconciler.callbacks."
	cb := c.Reconciler.Callbacks
	if cb.Listen == "" {
		return
	}
	c.validateCertificate(section, cb.TLSCertFile, cb.TLSKeyFile, p)
	if role != RoleReconciler {
		return // other roles share the file but receive no callbacks
	}
	if _, err := c.Database.ResolveDSN(RoleCallback); err != nil && !p.about("database.roles.callback.dsn") {
		p.add("database.roles.callback.dsn", c.places["database.roles.callback.dsn"], err.Error())
	}
	may := false
	for _, t := range c.Tools {
		if t.Callback == nil {
			continue
		}
		may = true
		if _, err := t.Callback.Open(); err != nil {
			p.add("tools."+t.Name, t.place, err.Error())
		}
	}
	if !may {
		p.add(section+"listen", c.places[section+"listen"], "is set, but no tool has a callback section")
	}
}
