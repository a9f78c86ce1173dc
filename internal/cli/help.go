package cli

import (
	"slices"

	"github.com/spf13/cobra"
)

const aboutHelp = `Leasehold runs workflows and agents, in Go or Python, whose effects must not
happen twice, such as charging a card. Its workers, dispatchers and reconcilers
keep their state in PostgreSQL.`

const startHelp = `Start here, with a local database:
  go run . dev                               Run a Go program that calls command.Main
  leasehold dev --app shop:app               Run the Python app in shop.py
  leasehold task create -f task.yaml --wait  Submit a task, and wait for its result

Manual: https://github.com/leasehold/leasehold/blob/main/docs/README.md`

const connectionHelp = `Commands connect to database.roles.operator.dsn, or else database.dsn. Settings
come from --config or LEASEHOLD_CONFIG, and from the environment. In the folder
of "leasehold dev", its configuration is the default. With --server, most task,
run, operation, schedule, queue and tool commands use a console's API instead.`

// arrangeHelp groups the commands in root's help, and appends the sections on connections and exit codes.
func arrangeHelp(root *cobra.Command) {
	root.SetUsageTemplate(root.UsageTemplate() + "{{if not .HasParent}}\n" + connectionHelp + "\n\n" + exitHelp + "\n{{end}}")
	for _, group := range []struct {
		title    string
		commands []string
	}{
		{"Server", []string{"dev", "serve"}},
		{"Workflow", []string{"task", "run", "operation", "schedule", "queue", "tool", "top"}},
		{"Deployment", []string{"config", "keys", "process", "console", "rollout", "size"}},
		{"Database", []string{"migrate", "doctor", "archive", "failover"}},
	} {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title + " Commands:"})
		for _, cmd := range root.Commands() {
			if slices.Contains(group.commands, cmd.Name()) {
				cmd.GroupID = group.title
			}
		}
	}
}
