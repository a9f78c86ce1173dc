package localpg

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
)

// fromConda installs conda-forge's build with micromamba, mamba or conda, whichever is found first.
// These tools use the user's mirror, proxy and certificates, and verify each package's digest.
func fromConda(ctx context.Context, cache string, major int) (string, error) {
	var installer string
	for _, name := range []string{"micromamba", "mamba", "conda"} {
		path, err := exec.LookPath(name)
		if err == nil {
			installer = path
			break
		}
	}
	if installer == "" {
		return "", errors.New("none of micromamba, mamba and conda is installed")
	}
	return installTo(ctx, filepath.Join(cache, "conda-"+strconv.Itoa(major)), installer, major)
}

// installTo installs directly into dir. Renaming it afterwards would break the time zone lookup,
// because the programs embed their installation path.
func installTo(ctx context.Context, dir, installer string, major int) (string, error) {
	done := filepath.Join(dir, "installed-by-leasehold")
	if _, err := os.Stat(done); err == nil {
		return dir, nil
	}
	if err := os.RemoveAll(dir); err != nil {
		return "", fmt.Errorf("remove an interrupted installation: %w", err)
	}
	// Use only conda-forge. Another configured channel could have a package of the same name.
	cmd := exec.CommandContext(ctx, installer, "create", "--yes", "--quiet", "--prefix", dir,
		"--override-channels", "--channel", "conda-forge", "postgresql="+strconv.Itoa(major))
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w: %s", filepath.Base(installer), err, strings.TrimSpace(string(out)))
	}
	if err := os.WriteFile(done, nil, 0o644); err != nil {
		return "", fmt.Errorf("mark as installed: %w", err)
	}
	return dir, nil
}
