package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/app/serve"
)

func (e *env) serveSetup(o *serveOptions) *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Migrate the database and create the logins, and then exit",
		Long: `Check the configuration as "config validate --offline" does, wait for the
database, install or upgrade the schema, and create the logins of
LEASEHOLD_SECRET. It is safe to repeat and to interrupt. The Job of the Helm
chart runs it.`,
		Example: `  leasehold serve setup`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return e.withInstallation(*o, func(s *installation) error {
				if _, err := e.loadOffline(""); err != nil {
					return err
				}
				if err := s.database.SetUp(cmd.Context(), slog.New(slog.NewTextHandler(e.Err, nil)), time.After(wait)); err != nil {
					return err
				}
				e.say("the schema and the logins are ready")
				return nil
			})
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", time.Minute, "how long to wait for a database that is unavailable")
	return cmd
}

// secretsOptions are the flags of `leasehold serve secrets`.
type secretsOptions struct {
	namespace, valuesFile string
	createNamespace       bool
}

func (e *env) serveSecrets(o *serveOptions) *cobra.Command {
	var flags secretsOptions
	cmd := &cobra.Command{
		Use:   "secrets",
		Short: "Print the Kubernetes Secrets of the Helm chart",
		Long: `Print a Secret for each role's login, one for the console, and one for the Job,
which alone has LEASEHOLD_DATABASE_DSN and LEASEHOLD_SECRET. The command does not
connect, so give the DSN the host that pods use. Its TLS files are included.
The roles get its hosts and options too, including the owner's client key. To give
them another key, no key or the address of a proxy, set database.login_dsn.

The names end in a fingerprint of the content, which is the chart's value
"fingerprint". So another secret or DSN never overwrites Secrets that are in use.
See docs/operations/deploy.md.`,
		Example: `  leasehold serve secrets --namespace leasehold --values-to fingerprint.yaml | kubectl create -f -`,
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			if flags.createNamespace && flags.namespace == "" {
				return usageError{errors.New("--create-namespace needs --namespace")}
			}
			return e.withInstallation(*o, func(s *installation) error { return s.printSecrets(flags) })
		},
	}
	cmd.Flags().StringVarP(&flags.namespace, "namespace", "n", "", "namespace of the Secrets (default: that of kubectl)")
	cmd.Flags().BoolVar(&flags.createNamespace, "create-namespace", false, "also print the namespace, with the Pod Security standard restricted")
	cmd.Flags().StringVar(&flags.valuesFile, "values-to", "", "write the fingerprint to this file, for helm's -f")
	return cmd
}

func (s *installation) printSecrets(o secretsOptions) error {
	objects, fingerprint, err := s.database.KubernetesSecrets(s.secret, o.namespace)
	if err != nil {
		return usageError{err}
	}
	if o.createNamespace {
		objects = append([]serve.Object{serve.RestrictedNamespace(o.namespace)}, objects...)
	}
	if o.valuesFile != "" {
		if err := writeFingerprint(o.valuesFile, fingerprint); err != nil {
			return usageError{fmt.Errorf("--values-to: %w", err)}
		}
	}
	for _, exposure := range s.database.Exposures() {
		s.say("warning: %s: %s", exposure.Subject, exposure.Detail)
	}
	s.say("fingerprint: %s", fingerprint)
	out := json.NewEncoder(s.Out)
	out.SetIndent("", "  ")
	return out.Encode(serve.Object{APIVersion: "v1", Kind: "List", Items: objects})
}

var onlyFingerprint = regexp.MustCompile(`^(fingerprint: \w+)?\s*$`)

func writeFingerprint(file, fingerprint string) error {
	if old, _ := os.ReadFile(file); !onlyFingerprint.Match(old) {
		return fmt.Errorf("%s has other content, which would be lost: name a separate file", file)
	}
	return os.WriteFile(file, []byte("fingerprint: "+fingerprint+"\n"), 0o600)
}
