package app

import (
	"context"
	"net"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// Exposed describes how a connection with dsn could be intercepted. It returns "" if the connection
// is secure or the database is local.
//
// It inspects the driver's parsed configuration, including defaults and PG* variables. The default
// sslmode, "prefer", falls back to plain text if the server or an attacker refuses TLS.
func Exposed(dsn string) string {
	c, err := dbconn.Parse(dsn)
	if err != nil {
		return "" // connecting reports the error
	}
	unverified := ""
	for _, target := range append([]*pgconn.FallbackConfig{{Host: c.Host, TLSConfig: c.TLSConfig}}, c.Fallbacks...) {
		switch {
		case onThisMachine(target.Host):
		case target.TLSConfig == nil:
			return "connections may be unencrypted (set sslmode=verify-full)"
		case target.TLSConfig.InsecureSkipVerify && target.TLSConfig.VerifyPeerCertificate == nil:
			unverified = "connections are encrypted, but the server's identity is not verified (set sslmode=verify-full)"
		}
	}
	return unverified
}

func onThisMachine(host string) bool {
	ip := net.ParseIP(host)
	return strings.HasPrefix(host, "/") || strings.HasPrefix(host, "@") || host == "localhost" || ip != nil && ip.IsLoopback()
}

// warnOfExposure logs a warning at start-up if the connection is insecure.
func (d *database) warnOfExposure(ctx context.Context) {
	dsn, err := d.cfg.ResolveDSN(d.role)
	if err != nil {
		return // the secret may appear later; connect reports the error
	}
	if why := Exposed(dsn.Reveal()); why != "" {
		d.log.WarnContext(ctx, "database connection is insecure", "role", d.role, "reason", why)
	}
}
