package lab

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
)

// SourceVariable names another source tree, whose programs and schema a suite tests instead of this one's.
const SourceVariable = "LEASEHOLD_TEST_SOURCE"

// BuildIn builds the programs in folders from another source tree. The packages in the folder shared, which is
// below Root, replace that tree's. An overlay does that without writing to it.
func (p *Programs) BuildIn(ctx context.Context, source, shared string, folders ...string) (*Programs, error) {
	dir := filepath.Join(p.Root, "bin", "test-source", filepath.Base(source))
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	files, err := filepath.Glob(filepath.Join(p.Root, shared, "*", "*.go"))
	if err != nil {
		return nil, err
	}
	replace := map[string]string{}
	for _, file := range files {
		replace[filepath.Join(source, file[len(p.Root):])] = file
	}
	text, err := json.Marshal(struct{ Replace map[string]string }{replace})
	if err != nil {
		return nil, err
	}
	overlay := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(overlay, text, 0o644); err != nil {
		return nil, err
	}
	for _, folder := range folders {
		if _, err := goCommand(ctx, source, nil, false, "build", "-ldflags=-w", "-overlay", overlay, "-o", filepath.Join(dir, path.Base(folder)), folder); err != nil {
			return nil, fmt.Errorf("build in %s: %w", source, err)
		}
	}
	return &Programs{Root: p.Root, Dir: dir, Prebuilt: true}, nil
}

// Reinstall replaces the schema with that of a program that has the command `migrate`.
func (w *World) Reinstall(program string) {
	w.T.Helper()
	w.Exec("DROP SCHEMA leasehold CASCADE")
	w.programs.Run(w.T, w.dir, []string{"LEASEHOLD_DATABASE_DSN=" + w.DB.DSN("superuser")}, program, "migrate", "up").Must(w.T)
}
