package toolimport

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/text/document"
)

var errLayout = errors.New("--into needs UTF-8 YAML in block style: omit the flag, and paste the entries")

// AddTo adds the entries of a section from Import to a configuration file. It keeps the file's other
// lines, and changes nothing if it fails.
func AddTo(file string, section []byte) error {
	root, err := document.Load(file)
	if err != nil {
		return err
	}
	before, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	names := toolNames(before)
	for _, name := range toolNames(section) {
		if slices.Contains(names, name) {
			return fmt.Errorf("%s already has a tool named %s: remove it, or use another --prefix", file, name)
		}
		names = append(names, name)
	}
	if !utf8.Valid(before) || root.Kind != yaml.MappingNode || root.Style == yaml.FlowStyle {
		return fmt.Errorf("%s: %w", file, errLayout)
	}
	after := []byte(insert(string(before), root, string(section)))
	if !slices.Equal(toolNames(after), names) {
		return fmt.Errorf("%s: %w", file, errLayout)
	}
	return replaceFile(file, after)
}

// toolNames returns nothing for an invalid configuration.
func toolNames(configuration []byte) []string {
	var parsed struct{ Tools []struct{ Name string } }
	if yaml.Unmarshal(configuration, &parsed) != nil {
		return nil
	}
	var names []string
	for _, tool := range parsed.Tools {
		names = append(names, tool.Name)
	}
	return names
}

// insert edits the text, because encoding the tree again would lose the user's layout.
func insert(content string, root *yaml.Node, section string) string {
	newline := "\n"
	if strings.Contains(content, "\r\n") {
		newline = "\r\n"
	}
	section = strings.ReplaceAll(section, "\n", newline)
	if content != "" && !strings.HasSuffix(content, "\n") {
		content += newline
	}
	lines := slices.Collect(strings.Lines(content))
	key := keyIndex(root, "tools")
	if key < 0 || root.Content[key+1].Line > len(lines) {
		return content + section
	}
	list := root.Content[key+1]
	if len(list.Content) == 0 {
		lines[list.Line-1] = strings.Replace(lines[list.Line-1], " []", "", 1)
	}
	marker := "" // the first entry up to its dash
	end := root.Content[key].Line
	for i := end; i < len(lines); i++ {
		text := strings.TrimSpace(lines[i])
		if text == "" || lines[i][0] == '#' {
			continue // it may belong to the next key
		}
		if lines[i][0] != ' ' && lines[i][0] != '-' {
			break
		}
		if marker == "" && text[0] == '-' {
			marker = lines[i][:strings.Index(lines[i], "-")+1]
		}
		end = i + 1
	}
	entries := slices.Collect(strings.Lines(section))[1:]
	if spaces, ok := strings.CutSuffix(marker, "-"); ok {
		for i, line := range entries {
			entries[i] = spaces + strings.TrimPrefix(line, "  ")
		}
	}
	return strings.Join(slices.Insert(lines, end, entries...), "")
}

// replaceFile renames a copy, so that a failed write leaves the configuration intact.
func replaceFile(file string, content []byte) error {
	file, err := realPath(file)
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(file), ".leasehold-*")
	if err != nil {
		return err
	}
	defer os.RemoveAll(f.Name())
	if owner, ok := info.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(int(owner.Uid), int(owner.Gid)) // only root can give a file away
	}
	_, err = f.Write(content)
	if err := errors.Join(err, f.Chmod(info.Mode()), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}
