package cli

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/console"
	"github.com/leasehold/leasehold/internal/text/document"
)

// accessConfig converts the console section to an access.Config. Errors name the keys.
func accessConfig(cfg *config.Config) (access.Config, error) {
	c := cfg.Console
	out := access.Config{SessionLifetime: c.SessionLifetime, PublicURL: c.PublicURL, TrustedProxies: c.TrustedProxies}
	var errs []error
	read := func(key string, text config.Secret, file string, parse func(string) error) {
		value := text.Reveal()
		if file != "" {
			b, err := document.ReadFile(file)
			if err != nil {
				errs = append(errs, fmt.Errorf("console.%s_file: %w", key, err))
				return
			}
			value = string(b)
		}
		if err := parse(value); err != nil {
			errs = append(errs, fmt.Errorf("console.%s: %w", key, err))
		}
	}
	read("users", c.Users, c.UsersFile, func(s string) (err error) { out.Users, err = access.ParseUsers(s); return err })
	read("tokens", c.Tokens, c.TokensFile, func(s string) (err error) { out.Tokens, err = access.ParseTokens(s); return err })
	read("cookie_keys", c.CookieKeys, c.CookieKeysFile, func(s string) (err error) { out.CookieKeys, err = access.ParseKeys(s); return err })
	if o := c.OIDC; o.Issuer != "" {
		out.OIDC = &access.OIDC{
			Issuer: o.Issuer, ClientID: o.ClientID, Scopes: o.Scopes, NameClaim: o.NameClaim, RoleClaim: o.RoleClaim,
			Roles: map[string]access.Role{}, TenantClaim: o.TenantClaim, AllTenants: o.AllTenants,
		}
		read("oidc.client_secret", o.ClientSecret, o.ClientSecretFile, func(s string) error {
			out.OIDC.ClientSecret = strings.TrimSpace(s)
			return nil
		})
		// Higher roles come last, so a value in two lists gets the higher role.
		for role, values := range [][]string{access.Viewer: o.Viewers, access.Operator: o.Operators, access.Admin: o.Admins} {
			for _, v := range values {
				out.OIDC.Roles[v] = access.Role(role)
			}
		}
	}
	return out, errors.Join(errs...)
}

// checkConsole validates the console section as the console does. It does not require the section's
// secrets or files, which may exist only where the console runs.
func checkConsole(cfg *config.Config) error {
	c := cfg.Console
	if (c.TLSCertFile == "") != (c.TLSKeyFile == "") {
		return errors.New("console.tls_cert_file and console.tls_key_file must both be set, or neither")
	}
	if c.TLSCertFile != "" {
		_, err := tls.LoadX509KeyPair(c.TLSCertFile, c.TLSKeyFile)
		if _, unread := errors.AsType[*os.PathError](err); err != nil && !unread {
			return fmt.Errorf("console.tls_cert_file: %w", err)
		}
	}
	if _, port, err := net.SplitHostPort(c.Listen); err == nil {
		number, err := net.DefaultResolver.LookupPort(context.Background(), "tcp", port)
		if err != nil {
			return fmt.Errorf("console.listen: %w", err)
		}
		if number != 0 && c.Listen == cfg.HTTP.Listen {
			return errors.New("console.listen and http.listen must differ")
		}
	}
	c.UsersFile = ""
	c.TokensFile = ""
	c.CookieKeysFile = ""
	c.OIDC.ClientSecretFile = ""
	parsed, err := accessConfig(&config.Config{Console: c})
	if err != nil {
		return err
	}
	if err := parsed.Validate(); err != nil {
		return fmt.Errorf("console: %w", err)
	}
	return nil
}

// noteTokensWithoutTools names the tokens that may submit a plan or an agent, but can give it no tool.
func (e *env) noteTokensWithoutTools(cfg *config.Config) {
	c, _ := accessConfig(cfg) // the files may exist only in production
	for _, t := range c.Tokens {
		if t.Role == access.Submitter && t.Scope.Tools == "" && (t.Scope.Workflows.Allows("plan") || t.Scope.Workflows.Allows("agent")) {
			e.say("note: the plans and agents of the token %s can name no tool; if they need any, add tools= to its entry", t.Name)
		}
	}
}

func (e *env) access(ctx context.Context, cfg *config.Config, log *slog.Logger) (*access.Access, error) {
	c, err := accessConfig(cfg)
	if err != nil {
		return nil, usageError{err}
	}
	c.Logger = log
	a, err := access.New(ctx, c)
	if err != nil {
		return nil, usageError{err}
	}
	return a, nil
}

// localUsers returns a function that builds the authenticator of --alone for a given role. A local request without a token gets
// that role. A local request with a token from console.tokens gets the token's rights, as it would in production.
func (e *env) localUsers(ctx context.Context, cfg *config.Config, log *slog.Logger) func(access.Role) func(*http.Request) (access.Person, bool) {
	var tokensOnly config.Config
	tokensOnly.Console.Tokens, tokensOnly.Console.TokensFile = cfg.Console.Tokens, cfg.Console.TokensFile
	c, err := accessConfig(&tokensOnly)
	if err != nil { // the file may exist only in production
		log.WarnContext(ctx, "cannot read the tokens; requests with a token are refused", "error", err)
		c.Tokens = nil
	}
	return func(role access.Role) func(*http.Request) (access.Person, bool) {
		local := console.Alone(access.Person{Name: e.actor, Role: role})
		return func(r *http.Request) (access.Person, bool) {
			user, ok := local(r)
			if holder, given, known := access.TokenHolder(r, c.Tokens); ok && given {
				return holder, known
			}
			return user, ok
		}
	}
}

// guarded requires a login for the console's pages.
func guarded(a *access.Access, pages http.Handler) http.Handler {
	mux := http.NewServeMux()
	for _, path := range []string{"/login", "/login/", "/logout"} {
		mux.Handle(path, a.Handler())
	}
	mux.Handle("/static/", pages)
	// After a 401, MCP clients look here for OAuth metadata. They would parse the login page as that.
	mux.Handle("/.well-known/", http.NotFoundHandler())
	mux.Handle("/", a.Guard(access.Viewer, pages))
	return a.Headers(mux)
}

// signedIn returns the user that the guard authenticated.
func signedIn(r *http.Request) (access.Person, bool) {
	return access.PersonFrom(r.Context())
}

func (e *env) hashPasswordCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "hash-password",
		Short: "Hash a password for console.users",
		Long: `Hash a password for console.users. The command prompts for the password on a
terminal and otherwise reads standard input.`,
		Example: `  leasehold console hash-password`,
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			password, err := e.readPassword()
			if err != nil {
				return err
			}
			hash, err := access.HashPassword(password)
			if err != nil {
				return usageError{err}
			}
			_, err = fmt.Fprintln(e.Out, hash)
			return err
		},
	}
}

func (e *env) readPassword() (string, error) {
	if f, ok := e.In.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		e.say("Password:")
		b, err := term.ReadPassword(int(f.Fd()))
		return string(b), err
	}
	b, err := io.ReadAll(io.LimitReader(e.In, 4096))
	return strings.TrimRight(string(b), "\r\n"), err
}

func (e *env) newTokenCommand() *cobra.Command {
	limits := []string{"tenants", "workflows", "tools", "signals"}
	names := make([][]string, len(limits))
	rights := []struct {
		name, usage string
		given       bool
	}{
		{name: "cancel", usage: "cancel the tasks that it created"},
		{name: "list", usage: "list the tasks that it created"},
		{name: "unmask", usage: "read its tasks' results and values despite omit-from-logs"},
		{name: "schedules", usage: "create schedules, and manage those"},
	}
	cmd := &cobra.Command{
		Use:   "new-token NAME ROLE",
		Short: "Generate an API token and its console.tokens entry",
		Long: `Generate an API token. The token is written to standard output and is not
stored. Its console.tokens entry, which is not secret, is written to standard
error. ROLE is submitter, viewer, operator or admin. Any role can be limited to
tenants, and a submitter also to workflows and signals. A submitter's plans and
agents can name only the tools in --tools, or any with --tools '*'.

With -o json, standard output has name, role, token and entry.`,
		Example: `  leasehold console new-token deploys operator > deploys.token
  leasehold console new-token shop submitter --tenants acme --workflows plan --tools mail,charge`,
		Args: exactArgs("NAME", "ROLE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			token, digest := access.NewToken()
			line := strings.Join([]string{args[0], args[1], digest}, " ")
			for i, limit := range limits {
				if cmd.Flags().Changed(limit) { // an empty value is refused below
					line += " " + limit + "=" + strings.Join(names[i], ",")
				}
			}
			for _, right := range rights {
				if right.given {
					line += " " + right.name + "=own"
				}
			}
			if _, err := access.ParseTokens(line); err != nil {
				return usageError{err}
			}
			e.say("%s", line)
			if e.output == "json" {
				return e.printJSON(map[string]string{"name": args[0], "role": args[1], "token": token, "entry": line})
			}
			_, err := fmt.Fprintln(e.Out, token)
			return err
		},
	}
	for i, limit := range limits {
		cmd.Flags().StringSliceVar(&names[i], limit, nil, "allow only these "+limit+", separated by commas")
	}
	cmd.Flags().Lookup("tools").Usage = "let a submitter's plans and agents name these tools, separated by commas, or * for all"
	for i, right := range rights {
		cmd.Flags().BoolVar(&rights[i].given, right.name+"-own", false, "let a submitter "+right.usage)
	}
	return cmd
}

func (e *env) newKeyCommand() *cobra.Command {
	return &cobra.Command{
		Use: "new-cookie-key", Short: "Generate a key for console.cookie_keys", Example: `  leasehold console new-cookie-key > cookie-keys`,
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprintln(e.Out, base64.StdEncoding.EncodeToString(access.NewCookieKey()))
			return err
		},
	}
}
