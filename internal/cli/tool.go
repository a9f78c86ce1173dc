package cli

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/rules"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
	"github.com/leasehold/leasehold/pkg/tools"
)

func (e *env) toolCommand() *cobra.Command {
	return group("tool", "Import, preview, list and pause tools",
		e.toolList(), e.toolImport(), e.toolEntries(), e.toolPreview(), e.toolPause(), e.toolResume(), e.toolDismiss())
}

func (e *env) toolList() *cobra.Command {
	var discover, asJSON, asYAML bool
	cmd := &cobra.Command{
		Use:   "list [--discover [SERVER|TOOL]]",
		Short: "List configured tools and their capabilities",
		Long: `List the configured tools, their capabilities and how their unknown operations
are resolved. If the database is reachable, it adds pauses, the rules in force,
and the processes whose configuration differs.

--discover lists the tools of all configured MCP servers, or of the one named by
a tool, URL or command. Server annotations are shown as the server reports them.
--yaml prints configuration for the tools that you have not added, with class
none. An unreachable server is reported after the others are listed, and so is
an override or exclusion of a tool that its server lacks.`,
		Example: `  leasehold tool list
  leasehold tool list --discover files.write --yaml`,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) > 0 && !discover:
				return usageError{fmt.Errorf("argument %q: only --discover takes a server or tool", args[0])}
			case len(args) > 1:
				return usageError{fmt.Errorf("--discover takes one server or tool, got %d arguments", len(args))}
			case asYAML && !discover:
				return usageError{errors.New("--yaml requires --discover")}
			case asYAML && (asJSON || e.output == "json"):
				return usageError{errors.New("--yaml and --json cannot be combined")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if asJSON {
				e.output = "json"
			}
			cfg, err := e.load("")
			if err != nil {
				return err
			}
			if discover {
				return e.discover(cmd.Context(), cfg, args, asYAML)
			}
			return e.listTools(cmd.Context(), cfg)
		},
	}
	cmd.Flags().BoolVar(&discover, "discover", false, "list the tools of the configured MCP servers")
	cmd.Flags().BoolVar(&asJSON, "json", false, "the same as -o json")
	cmd.Flags().BoolVar(&asYAML, "yaml", false, "with --discover: print configuration for new tools")
	return cmd
}

// listedTool is one configured tool in the list.
type listedTool struct {
	Name        string        `json:"name"`
	Kind        string        `json:"kind"`
	Class       tools.Class   `json:"class"`
	ReadOnly    bool          `json:"read_only"`
	Doubt       recoverySteps `json:"doubt"`
	ResourceKey string        `json:"resource_key,omitempty"`
	Approval    bool          `json:"approval"`
	Callbacks   bool          `json:"callbacks"`
	Slots       int           `json:"slots"`
	Resumable   bool          `json:"resumable,omitempty"`
	// TrustAnnotations says that the server decides which of its tools are read-only.
	TrustAnnotations bool       `json:"trust_annotations,omitempty"`
	PausedUntil      *time.Time `json:"paused_until,omitempty"`
	PausedFor        string     `json:"paused_for,omitempty"`

	listedLimits
}

// recoverySteps are the reconciler's actions for an unknown operation of a live run. If First is a query, IfAbsent is
// the action after that query finds no effect.
type recoverySteps struct {
	First    tools.Action `json:"first"`
	IfAbsent tools.Action `json:"if_absent,omitempty"`
}

func (d recoverySteps) String() string {
	if d.IfAbsent == "" {
		return string(d.First)
	}
	return string(d.First) + ", if absent " + string(d.IfAbsent)
}

// recoveryOf derives the steps from tools.Converge, which the reconciler uses.
func recoveryOf(c tools.Capabilities) (d recoverySteps) {
	facts := tools.Facts{Basis: tools.Unknown, RunLive: true, RetentionLeft: c.Retention()}
	d.First = tools.Converge(c, facts).Do
	if d.First == tools.ActionQuery {
		facts.Asked = tools.Absent
		d.IfAbsent = tools.Converge(c, facts).Do
	}
	return d
}

func (e *env) listTools(ctx context.Context, cfg *config.Config) error {
	promises, err := config.Promises(cfg, e.program.Tools, tools.Deps{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return usageError{err}
	}
	pauses, fleet, unknown := e.toolState(ctx)
	list := make([]listedTool, 0, len(cfg.Tools))
	rows := make([][]string, 0, len(cfg.Tools))
	for _, t := range cfg.Tools {
		c := promises[t.Name]
		it := listedTool{
			Name: t.Name, Kind: t.Kind, Class: c.Class, ReadOnly: c.ReadOnly, Doubt: recoveryOf(c),
			ResourceKey: c.ResourceKey, Approval: c.Approval, Callbacks: c.CallsBack, Slots: t.Slots,
			Resumable: c.HeartbeatMS > 0, TrustAnnotations: c.TrustAnnotations, listedLimits: limitsOf(t),
		}
		paused := "no"
		p, ok := pauses[t.Name]
		if shared := pauses[protocol.ToolPattern(t.Name)]; shared.Until.After(p.Until) {
			p, ok = shared, true
		}
		if ok {
			it.PausedUntil, it.PausedFor = &p.Until, p.Reason
			paused = stamp(p.Until)
		} else if unknown != nil {
			paused = "not known"
		}
		list = append(list, it)
		rows = append(rows, []string{
			it.Name, it.Kind, e.label(control.ClassName(string(it.Class), it.Resumable), string(it.Class)),
			e.label(control.DescribeRecovery(it.Doubt.String()), it.Doubt.String()), it.ResourceKey, yes(it.Approval), yes(it.Callbacks),
			strconv.Itoa(it.Slots), paused, it.cell(),
		})
	}
	if unknown != nil {
		e.say("cannot read tool pauses: %v", unknown)
	}
	document := struct {
		Tools        []listedTool `json:"tools"`
		PausesKnown  bool         `json:"pauses_known"`
		PausesReason string       `json:"pauses_unknown_because,omitempty"`
		Rules        rules.Fleet  `json:"rules,omitzero"`
	}{list, unknown == nil, "", fleet}
	if unknown != nil {
		document.PausesReason = unknown.Error()
	}
	defer e.sayRules(fleet)
	return e.print(document,
		[]string{"tool", "kind", "class", "recovery", "resource key", "approval", "callbacks", "slots", "paused until", "limits"}, rows)
}

func (e *env) sayRules(fleet rules.Fleet) {
	for _, name := range slices.Sorted(maps.Keys(fleet.Tools)) {
		if text := fleet.Tools[name].String(); text != "" {
			e.say("%s: in force: %s", name, text)
		}
	}
	for _, s := range fleet.Sources {
		e.say("%s: %s", s.Tool, s.Origin())
	}
	for _, d := range fleet.Differences {
		e.say("%s", d)
	}
}

// toolState returns the paused tools and the fleet's rules. The caller displays an error from it but does not fail,
// because the tool list is useful without a database.
func (e *env) toolState(ctx context.Context) (map[string]store.ToolPause, rules.Fleet, error) {
	st, err := e.open(ctx)
	if err != nil {
		return nil, rules.Fleet{}, err
	}
	defer st.Close()
	service := e.service(st)
	list, err := service.ToolPauses(ctx)
	if err != nil {
		return nil, rules.Fleet{}, err
	}
	pauses := make(map[string]store.ToolPause, len(list))
	for _, p := range list {
		pauses[p.Tool] = p
	}
	fleet, err := service.FleetRules(ctx)
	return pauses, fleet, err
}

func yes(b bool) string {
	if b {
		return "yes"
	}
	return ""
}
