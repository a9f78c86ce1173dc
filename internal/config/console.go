package config

import "time"

// Console configures the web console, the HTTP API and the MCP endpoint. All require authentication.
type Console struct {
	// Listen address.
	Listen string `yaml:"listen"`
	// PEM certificate and chain. Empty means plain HTTP.
	TLSCertFile string `yaml:"tls_cert_file"`
	// PEM private key.
	TLSKeyFile string `yaml:"tls_key_file"`
	// External URL, without a path. The OIDC redirect URI is this plus /login/oidc/callback. Cookies are Secure
	// unless it is loopback HTTP.
	PublicURL string `yaml:"public_url"`
	// Addresses or networks of reverse proxies, such as 10.0.0.0/8. Their X-Forwarded-For header
	// identifies the client for sign-in limits and logs.
	TrustedProxies []string `yaml:"trusted_proxies"`
	// Lines of "NAME ROLE HASH"; see `leasehold console hash-password`. Roles: viewer (reads),
	// operator (decides), admin (also controls the gate). A line may end with tenants=A,B.
	Users Secret `yaml:"users"`
	// File with users.
	UsersFile string `yaml:"users_file"`
	// API tokens: lines of "NAME ROLE SHA256" from `leasehold console new-token`. A line may end with
	// tenants=A,B. The role submitter can also be limited by workflows= and signals=, and its plans and agents can name
	// only the tools in tools=. Its further rights are cancel=own, list=own, schedules=own and unmask=own.
	Tokens Secret `yaml:"tokens"`
	// File with tokens.
	TokensFile string `yaml:"tokens_file"`
	// Keys for session cookies: one 32-byte base64 key per line. The first encrypts; all decrypt. Removing a key ends
	// the sessions that it encrypted. Without keys, sessions are local to one process.
	CookieKeys Secret `yaml:"cookie_keys"`
	// File with cookie_keys.
	CookieKeysFile string `yaml:"cookie_keys_file"`
	// Session lifetime.
	SessionLifetime time.Duration `yaml:"session_lifetime"`
	// Time within which `/mcp` answers a tool call, even if the call is still open.
	MCPWait time.Duration `yaml:"mcp_wait"`
	// Tool calls a second that one token may make at `/mcp` of one replica. A burst may have five times as many.
	MCPRate int `yaml:"mcp_rate"`
	// OpenID Connect login.
	OIDC ConsoleOIDC `yaml:"oidc"`
}

// ConsoleOIDC configures OpenID Connect login.
type ConsoleOIDC struct {
	// Issuer URL. Empty disables OIDC.
	Issuer string `yaml:"issuer"`
	// Client id.
	ClientID string `yaml:"client_id"`
	// Client secret.
	ClientSecret Secret `yaml:"client_secret"`
	// File with client_secret.
	ClientSecretFile string `yaml:"client_secret_file"`
	// Scopes besides openid.
	Scopes []string `yaml:"scopes"`
	// Claim that names the user in the audit log.
	NameClaim string `yaml:"name_claim"`
	// Claim whose text or list of values gives a user's role. It is read from the id token, or else from userinfo. The
	// highest matching role applies. A user with no match is refused.
	RoleClaim string `yaml:"role_claim"`
	// Claim values for viewers.
	Viewers []string `yaml:"viewers"`
	// Claim values for operators.
	Operators []string `yaml:"operators"`
	// Claim values for admins.
	Admins []string `yaml:"admins"`
	// Claim whose text or list of values names the tenants that a user is limited to. A user with no tenant is refused,
	// unless `all_tenants` applies. If this setting is empty, no user is limited.
	TenantClaim string `yaml:"tenant_claim"`
	// Values of role_claim whose users are not limited by tenant_claim.
	AllTenants []string `yaml:"all_tenants"`
}

func defaultConsole() Console {
	return Console{
		Listen:          "127.0.0.1:8088",
		TrustedProxies:  []string{},
		SessionLifetime: 8 * time.Hour,
		MCPWait:         4 * time.Second,
		MCPRate:         20,
		OIDC: ConsoleOIDC{
			Scopes: []string{"email", "profile"}, NameClaim: "email", RoleClaim: "groups",
			Viewers: []string{}, Operators: []string{}, Admins: []string{}, AllTenants: []string{},
		},
	}
}
