package app

import (
	"context"
	"fmt"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/db/dbconn"
)

// Exposed describes how a connection with dsn could be intercepted. It returns "" if the connection
// is secure or the database is local.
//
// It inspects the driver's parsed configuration, including PG* variables. The sslmode
// "prefer" falls back to plain text if the server or an attacker refuses TLS.
func Exposed(dsn string) string {
	c, err := dbconn.Parse(dsn)
	if err != nil {
		return "" // connecting reports the error
	}
	unverified := ""
	for _, target := range dbconn.Targets(&c.Config) {
		switch {
		case dbconn.IsLocal(target.Host):
		case target.TLSConfig == nil:
			return "connections may be unencrypted (set sslmode=verify-full)"
		case target.TLSConfig.InsecureSkipVerify && target.TLSConfig.VerifyPeerCertificate == nil:
			unverified = "connections are encrypted, but the server's identity is not verified (set sslmode=verify-full)"
		}
	}
	return unverified
}

// CheckSSLModes refuses the connection string of each of the roles that lacks a required sslmode. It skips a role
// without one that can be read, because each process may have its own configuration.
func CheckSSLModes(cfg config.Database, roles ...config.Role) error {
	for _, role := range roles {
		dsn, err := cfg.ResolveDSN(role)
		if err != nil {
			continue
		}
		if err := dbconn.CheckSSLMode(dsn.Reveal()); err != nil {
			return fmt.Errorf("database, as %s: %w", role, err)
		}
	}
	return nil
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
