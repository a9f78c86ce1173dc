package shop

import (
	"os"
	"path/filepath"
	"time"
)

// century is a limit that no fixture reaches.
const century = 100 * 365 * 24 * time.Hour

// siteHas reports whether a file exists in the folder SITE, which is stored with the database.
func siteHas(name string) bool {
	_, err := os.Stat(filepath.Join(os.Getenv("SITE"), name))
	return err == nil
}

// firstTime reports whether this is the site's first call with that name.
func firstTime(name string) bool {
	return os.Mkdir(filepath.Join(os.Getenv("SITE"), name), 0o700) == nil
}
