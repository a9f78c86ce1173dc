package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// tree is a copy of the checkout that mutants may change.
type tree struct {
	dir    string
	remove func()
}

// copyTree copies the tracked and unignored files. The build cache and the module cache stay
// shared.
func copyTree(ctx context.Context, root string) (tree, error) {
	list := exec.CommandContext(ctx, "git", "ls-files", "-z", "--cached", "--others", "--exclude-standard")
	list.Dir = root
	out, err := list.Output()
	if err != nil {
		return tree{}, fmt.Errorf("list files: %w", err)
	}
	dir, err := os.MkdirTemp("", "leasehold-mutants-")
	if err != nil {
		return tree{}, err
	}
	t := tree{dir: dir, remove: func() { _ = os.RemoveAll(dir) }}
	for name := range bytes.SplitSeq(bytes.TrimRight(out, "\x00"), []byte{0}) {
		if err := copyFile(root, dir, string(name)); err != nil {
			t.remove()
			return tree{}, err
		}
	}
	if err := readSQLFromDisk(dir); err != nil {
		t.remove()
		return tree{}, err
	}
	return t, nil
}

// readSQLFromDisk makes the copy read its migrations at run time instead of embedding them. Most
// mutants change only SQL, and would otherwise recompile every package that uses the database.
func readSQLFromDisk(dir string) error {
	folder := filepath.Join(dir, "migrations")
	source := fmt.Appendf(nil, "package migrations\n\nimport \"os\"\n\nvar files = os.DirFS(%q)\n", folder)
	return os.WriteFile(filepath.Join(folder, "embed.go"), source, 0o600)
}

func copyFile(from, to, name string) error {
	source := filepath.Join(from, name)
	info, err := os.Lstat(source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // deleted and not committed
	}
	if err != nil {
		return err
	}
	target := filepath.Join(to, name)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		link, err := os.Readlink(source)
		if err != nil {
			return err
		}
		return os.Symlink(link, target)
	}
	raw, err := os.ReadFile(source)
	if err != nil {
		return err
	}
	return os.WriteFile(target, raw, info.Mode().Perm())
}

// with writes files, calls do, and restores them.
func with(dir string, files map[string]string, do func() error) (err error) {
	for name, text := range files {
		path := filepath.Join(dir, filepath.FromSlash(name))
		info, serr := os.Stat(path)
		if serr != nil {
			return serr
		}
		before, rerr := os.ReadFile(path)
		if rerr != nil {
			return rerr
		}
		defer func() { err = errors.Join(err, os.WriteFile(path, before, info.Mode().Perm())) }()
		if werr := os.WriteFile(path, []byte(text), info.Mode().Perm()); werr != nil {
			return werr
		}
	}
	return do()
}
