package httptool

import (
	"fmt"
	"strings"
	"time"
)

// Auth configures the Authorization header. Set at most one method.
type Auth struct {
	Basic  *Basic  `yaml:"basic"`
	Bearer *Bearer `yaml:"bearer"`
	OAuth2 *OAuth2 `yaml:"oauth2"`
}

// Basic is a name and an optional password (RFC 7617). Some services take their API key as the name. It then comes from
// UsernameEnv or UsernameFile, and is redacted like any secret.
type Basic struct {
	Username     string `yaml:"username"`
	UsernameEnv  string `json:",omitempty" yaml:"username_env"`
	UsernameFile string `json:",omitempty" yaml:"username_file"`
	PasswordEnv  string `yaml:"password_env"`
	PasswordFile string `yaml:"password_file"`
}

// Bearer is an externally managed token (RFC 6750).
type Bearer struct {
	TokenEnv  string `yaml:"token_env"`
	TokenFile string `yaml:"token_file"`
}

// OAuth2 configures the client credentials grant (RFC 6749, section 4.4).
type OAuth2 struct {
	TokenURL         string   `yaml:"token_url"`
	ClientID         string   `yaml:"client_id"`
	ClientSecretEnv  string   `yaml:"client_secret_env"`
	ClientSecretFile string   `yaml:"client_secret_file"`
	Scopes           []string `yaml:"scopes"`
	Audience         string   `yaml:"audience"`
	// AuthStyle is how credentials are sent: "header" (the default) or "params".
	AuthStyle string `yaml:"auth_style"`
	// Timeout bounds one request for a token; 0 means 5s.
	Timeout time.Duration `yaml:"timeout"`
}

// ownHeaders rejects headers that conflict with auth or would send proxy credentials to the tool.
func (c *checker) ownHeaders(cfg *Config) {
	auth := cfg.Auth != Auth{}
	type use struct{ key, name string }
	var uses []use
	list := func(key string, headers []Param) {
		for i, h := range headers {
			uses = append(uses, use{fmt.Sprintf("%s[%d]", key, i), h.Name})
		}
	}
	list("headers", cfg.Headers)
	if cfg.Query != nil {
		list("query.headers", cfg.Query.Headers)
	}
	if cfg.Cancel != nil {
		list("cancel.headers", cfg.Cancel.Headers)
	}
	for i, m := range cfg.Marks {
		uses = append(uses, use{fmt.Sprintf("marks[%d].header", i), m.Header})
	}
	uses = append(uses, use{"operation_id.header", cfg.OperationID.Header},
		use{"run_id.header", cfg.RunID.Header}, use{"key.header", cfg.Key.Header})
	for _, u := range uses {
		switch {
		case auth && strings.EqualFold(u.name, "Authorization"):
			c.refuse("auth", "conflicts with %s, which sets Authorization too: keep one of them", u.key)
		case strings.EqualFold(u.name, "Proxy-Authorization"):
			c.refuse(u.key, "would send proxy credentials to the remote service: set proxy.username and proxy.password_file")
		}
	}
}
