package dbconn

import (
	"cmp"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/jackc/pgservicefile"
	"github.com/jackc/pgx/v5/pgconn"
)

// ErrNoSSLMode means that a connection string names another host, and that no sslmode is stated for it. The driver's
// default would use no TLS if the server, or someone in between, refused it. Nothing was sent, and a retry cannot help.
var ErrNoSSLMode = errors.New("a connection string for another host must state its sslmode: " +
	"add sslmode=verify-full, or sslmode=disable if the network is private and the server has no TLS")

// CheckSSLMode returns [ErrNoSSLMode] or nil. It ignores other faults of dsn, such as a file that only a pod has.
func CheckSSLMode(dsn string) error {
	if _, err := Parse(dsn); errors.Is(err, ErrNoSSLMode) {
		return err
	}
	return nil
}

// Targets returns each address and TLS setting that the driver tries, in order.
func Targets(c *pgconn.Config) []*pgconn.FallbackConfig {
	return append([]*pgconn.FallbackConfig{{Host: c.Host, Port: c.Port, TLSConfig: c.TLSConfig}}, c.Fallbacks...)
}

// IsLocal reports whether host is a Unix socket or a loopback address.
func IsLocal(host string) bool {
	return strings.HasPrefix(host, "/") || strings.HasPrefix(host, "@") || strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback()
}

// requireSSLMode returns ErrNoSSLMode if c, which was parsed from dsn, may reach another host without TLS by default.
func requireSSLMode(c *pgconn.Config, dsn string) error {
	plain := slices.ContainsFunc(Targets(c), func(t *pgconn.FallbackConfig) bool { return t.TLSConfig == nil && !IsLocal(t.Host) })
	if plain && !slices.Contains([]string{"disable", "allow", "prefer"}, cmp.Or(Option(dsn, "sslmode"), serviceSSLMode(dsn), os.Getenv("PGSSLMODE"))) {
		return ErrNoSSLMode
	}
	return nil
}

// serviceSSLMode returns the sslmode in the service file's entry for dsn, or "". The driver does not tell a stated
// sslmode from its default.
func serviceSSLMode(dsn string) string {
	name := cmp.Or(Option(dsn, "service"), os.Getenv("PGSERVICE"))
	if name == "" {
		return ""
	}
	home, _ := os.UserHomeDir() // the driver has already read the file
	file, err := pgservicefile.ReadServicefile(cmp.Or(Option(dsn, "servicefile"), os.Getenv("PGSERVICEFILE"), filepath.Join(home, ".pg_service.conf")))
	if err != nil {
		return ""
	}
	service, err := file.GetService(name)
	if err != nil {
		return ""
	}
	return service.Settings["sslmode"]
}
