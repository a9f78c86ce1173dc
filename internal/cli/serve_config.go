package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/app/serve"
	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/python/appconfig"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/tools"
)

// firstChildAddress is where `serve` starts to look for free ports for its children. It avoids their default ports, because a
// Prometheus exporter or a separate Leasehold process may need those when it starts later on this host.
const firstChildAddress = "127.0.0.1:19101"

// installation is the configuration that `leasehold serve` and its subcommands derive.
type installation struct {
	*env

	options     serveOptions
	secret      serve.Secret
	database    *serve.Database
	environment serve.Environment
	// withheld names the user's variables that no child gets.
	withheld []string
	// source has the user's file, which configure completes.
	source config.Options
	// dir has the app's tokens and the children's configuration.
	dir   string
	ports childPorts
	app   childApp
	cfg   *config.Config
	// withoutApp says that the import has failed, so cfg has only the tools of the file.
	withoutApp bool
}

// withInstallation derives everything that needs neither the app nor a connection, and calls do.
func (e *env) withInstallation(o serveOptions, do func(*installation) error) (err error) {
	o.app = cmp.Or(o.app, os.Getenv(config.AppVariable))
	if o.toolsOnly == nil {
		o.toolsOnly = strings.FieldsFunc(os.Getenv(config.ToolsOnlyVariable), func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
	}
	e.useDefaultAppFile()
	s := &installation{env: e, options: o}
	defer s.ports.release()
	if err := s.derive(); err != nil {
		return usageError{err}
	}
	if s.dir, err = os.MkdirTemp("", "leasehold-serve-"); err != nil {
		return fmt.Errorf("%w: set TMPDIR to a folder that this user can write", err)
	}
	defer os.RemoveAll(s.dir)
	folder, err := os.Open(s.dir)
	if err != nil {
		return err
	}
	defer folder.Close()
	// systemd-tmpfiles deletes old files unless their folder is locked, and a restarted child reads them again.
	_ = syscall.Flock(int(folder.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	return do(s)
}

func (s *installation) derive() (err error) {
	if s.secret, err = serve.ReadSecret(); err != nil {
		return err
	}
	s.source = config.Options{File: s.appFileName(), Environ: os.Environ(), Set: s.set, Factories: s.program.Tools}
	if s.source.Document, err = s.loadAppFile(); err != nil {
		return err
	}
	section, err := config.LoadDatabase(s.source)
	if err != nil {
		return err
	}
	if s.database, err = serve.NewDatabase(section, s.secret); err != nil {
		return err
	}
	s.environment.Variables, s.withheld = s.database.Withhold(os.Environ(), s.secret)
	s.environment.ToolsOnly = s.options.toolsOnly
	for i, name := range s.options.toolsOnly {
		if variable, _, hasValue := strings.Cut(name, "="); hasValue {
			return fmt.Errorf("--tools-only-env takes only a name: set %s in the environment", variable)
		}
		if _, set := os.LookupEnv(name); !set { // the warning omits the name, because a user who wrote $NAME has passed its secret value
			s.say("warning: variable number %d of --tools-only-env is not set; check its spelling", i+1)
		}
	}
	return nil
}

// configure loads the configuration, with the workflows and tools that importApp has found.
func (s *installation) configure(ctx context.Context) (err error) {
	if s.options.app != "" {
		if err := s.addApp(ctx, s.source.Document); err != nil {
			return err
		}
	} else if name := appconfig.FirstPartialEntry(s.source.Document); name != "" && !s.hasOwnTools() {
		return usageError{fmt.Errorf("%s: tool %s has no kind: if it is a Python function, give --app or set %s", s.source.File, name, config.AppVariable)}
	}
	s.source.Environ = append(s.source.Environ, s.localTools())
	if s.cfg, err = config.Load(s.source); err != nil {
		return err
	}
	if err := s.cfg.RefuseSelection("serve"); err != nil {
		return err
	}
	s.environment.Named = s.cfg.NamedVariables()
	for _, name := range s.withheld {
		if slices.Contains(s.environment.Named, name) {
			return usageError{fmt.Errorf("a tool or a model reads %s. %s", name, s.explainWithheld())}
		}
	}
	return nil
}

func (s *installation) localTools() string {
	return config.LocalToolsVariable + "=" + s.app.ToolServer.Address
}

// hasOwnTools reports whether this program links a function or an adapter of the user's.
func (e *env) hasOwnTools() bool {
	return slices.ContainsFunc(e.program.Tools, func(own tools.Factory) bool {
		return !slices.ContainsFunc(runner.Builtins().Tools, func(builtin tools.Factory) bool { return builtin.Kind == own.Kind })
	})
}

func (s *installation) addApp(ctx context.Context, file *yaml.Node) (err error) {
	if err := s.app.prepareServers(ctx, s.dir, &s.ports, firstChildAddress); err != nil {
		return err
	}
	if s.app.WorkflowServer.Address, err = s.ports.reserveNear(ctx, firstChildAddress); err != nil {
		return err
	}
	s.app.AddWorkflows(file, s.app.WorkflowServer)
	_, err = s.addAppTools(s.app.Description, file, s.app.ToolServer)
	return err
}

// importApp imports the app as each of its processes will, so that a missing variable is explained before anything starts.
func (s *installation) importApp(ctx context.Context) (err error) {
	if s.options.app == "" {
		return nil
	}
	s.app.Description, err = describeAppIn(ctx, s.options.app, s.environment.Tools())
	if err != nil && len(s.withheld) > 0 {
		return fmt.Errorf("%w\n%s", err, s.explainWithheld())
	}
	if err != nil || len(s.options.toolsOnly) == 0 {
		return err
	}
	workflows, err := describeAppIn(ctx, s.options.app, s.environment.Workflows())
	if err != nil {
		return fmt.Errorf("%w\nThe import fails without the variables in --tools-only-env. "+
			"Read them inside a tool, or in the app's lifespan for the role \"tools\"", err)
	}
	s.app.Workflows = workflows.Workflows
	return nil
}

func (s *installation) explainWithheld() string {
	return "No process gets " + strings.Join(s.withheld, " or ") + ", which has the secret or the login of the database's owner: give your code its own"
}
