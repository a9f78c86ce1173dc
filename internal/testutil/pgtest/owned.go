package pgtest

import (
	"context"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/leasehold/leasehold/internal/db/localpg"
)

// Owned is a private server with an empty database, whose owner has only CREATEROLE.
type Owned struct{ *localpg.Cluster }

// NewOwned starts the server. The database and its owner are both named shop.
func NewOwned(t testing.TB) Owned {
	t.Helper()
	cluster, err := StartServer(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cluster.Stop(context.Background()) })
	o := Owned{cluster}
	o.Administer(t, "CREATE ROLE shop LOGIN CREATEROLE PASSWORD '"+o.Password()+"'", "CREATE DATABASE shop OWNER shop")
	return o
}

// OwnerDSN connects to the database as its owner.
func (o Owned) OwnerDSN() string { return o.DSN("shop", "shop") }

// Administer runs statements as the superuser, outside the database.
func (o Owned) Administer(t testing.TB, statements ...string) {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), o.DSN("postgres", localpg.Superuser))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close(t.Context()) }()
	for _, statement := range statements {
		if _, err := conn.Exec(t.Context(), statement); err != nil {
			t.Fatalf("%s: %v", statement, err)
		}
	}
}
