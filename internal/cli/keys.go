package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func (e *env) keysCommand() *cobra.Command {
	return group("keys", "Manage encryption keys and encrypt values", e.keysNew(), e.keysRotate(), e.keysSeal())
}

// The keyset files, named like their configuration keys.
const (
	sealFile   = "seal_keyset"
	openFile   = "open_keyset"
	digestFile = "digest_keyset"
)

func (e *env) keysNew() *cobra.Command {
	var dir string
	cmd := &cobra.Command{
		Use:   "new --dir DIR",
		Short: "Generate seal_keyset, open_keyset and digest_keyset",
		Long: `Generate seal_keyset (public, encrypts), open_keyset (private, decrypts) and
digest_keyset. Give open_keyset only to dispatchers and reconcilers. Existing
files are not overwritten.`,
		Example: `  leasehold keys new --dir keys`,
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			k, err := datapolicy.NewKeysets()
			if err != nil {
				return err
			}
			return e.writeKeys(dir, map[string][]byte{sealFile: k.Seal, openFile: k.Open, digestFile: k.Digest})
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "existing directory for the key files")
	return cmd
}

func (e *env) keysRotate() *cobra.Command {
	var open, dir string
	cmd := &cobra.Command{
		Use:   "rotate --open FILE --dir DIR",
		Short: "Add a key to an open_keyset and write the matching seal_keyset",
		Long: `Add a key to an open_keyset and write it with the matching seal_keyset. Old keys
are kept, so existing data can still be decrypted. The digest_keyset does not
change.

Deploy the new open_keyset to all dispatchers and reconcilers first, then deploy
the new seal_keyset everywhere. No downtime is needed.`,
		Example: `  leasehold keys rotate --open keys/open_keyset --dir newer`,
		Args:    noArgs,
		RunE: func(*cobra.Command, []string) error {
			old, err := e.readFile(open)
			if err != nil {
				return usageError{fmt.Errorf("--open: %w", err)}
			}
			k, err := datapolicy.Rotate(old)
			if err != nil {
				return usageError{fmt.Errorf("--open: %w", err)}
			}
			return e.writeKeys(dir, map[string][]byte{sealFile: k.Seal, openFile: k.Open})
		},
	}
	cmd.Flags().StringVar(&open, "open", "", "current unencrypted open_keyset, or - for standard input")
	cmd.Flags().StringVar(&dir, "dir", "", "existing directory for the key files")
	return cmd
}

func (e *env) keysSeal() *cobra.Command {
	var task, tenant, at string
	cmd := &cobra.Command{
		Use:   "seal --task TASK --at POINTER < INPUT",
		Short: "Encrypt a value in a task's input for a custom workflow",
		Long: `Read a task's input from standard input, encrypt the value at a JSON Pointer and
print the result. The workflow must pass the encrypted value on unchanged.

` + "`task create`" + ` does this automatically for the "plan" workflow.`,
		Example: `  leasehold keys seal --task order-1 --at /card/number < input.json`,
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if task == "" {
				return usageError{errors.New("--task must be given: an encrypted value is bound to one task")}
			}
			sealer, _, err := e.sealer(cmd.Context())
			if err == nil && sealer == nil {
				err = errNoKeys
			}
			if err != nil {
				return usageError{err}
			}
			input, err := e.readFile("-")
			if err != nil {
				return err
			}
			sealed, err := sealer.SealAt(protocol.TaskID(task), tenant, input, at)
			if err != nil {
				return usageError{err}
			}
			_, err = fmt.Fprintf(e.Out, "%s\n", sealed)
			return err
		},
	}
	cmd.Flags().StringVar(&task, "task", "", "id of the task that will use the value")
	cmd.Flags().StringVar(&tenant, "tenant", "default", "the task's tenant")
	cmd.Flags().StringVar(&at, "at", "", "JSON Pointer to the value (default: the whole input)")
	return cmd
}

// writeKeys writes new files that only their owner can read.
func (e *env) writeKeys(dir string, files map[string][]byte) error {
	if dir == "" {
		return usageError{errors.New("--dir must be given")}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	var rows [][]string
	made := map[string]string{}
	for _, name := range []string{sealFile, openFile, digestFile} {
		content, ok := files[name]
		if !ok {
			continue
		}
		path := filepath.Join(dir, name)
		f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = f.Write(content)
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("write %s: %w", path, err)
		}
		made[name], rows = path, append(rows, []string{"data." + name + "_file", path})
	}
	return e.print(made, nil, rows)
}
