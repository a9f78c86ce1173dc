package orders

import (
	"context"
	_ "embed"
	"errors"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

// Schema creates the shop's tables.
//
//go:embed schema.sql
var Schema string

// Shipment asks for a parcel.
type Shipment struct {
	Order   string `json:"order"`
	Payment string `json:"payment"`
	Country string `json:"country"`
}

// Parcel is a booked shipment.
type Parcel struct {
	Number int64 `json:"number"`
}

// OpenDatabase returns a pool for the shop's tables.
func OpenDatabase(ctx context.Context) (*pgxpool.Pool, error) {
	dsn, err := tools.Secret{Env: "SHOP_DSN"}.Read(ctx)
	if err != nil {
		return nil, err
	}
	return pgxpool.New(ctx, dsn)
}

var database = functool.NewResource(OpenDatabase, (*pgxpool.Pool).Close)

var ship = functool.Define("ship", uniqueRow, functool.With(database, bookShipment))

// The unique column remembers each key. A resend finds its row before the country is checked, so even a
// rejected resend proves that there is no shipment.
var uniqueRow = functool.Options{
	Class: tools.ClassIdempotencyKey, Retention: 30 * 24 * time.Hour, KeyCheckedFirst: true, Timeout: 10 * time.Second,
}

const bookSQL = `INSERT INTO shipments (operation, order_id, payment, country) VALUES ($1, $2, $3, $4)
	ON CONFLICT (operation) DO UPDATE SET operation = $1 RETURNING number`

func bookShipment(ctx context.Context, pool *pgxpool.Pool, s Shipment) (parcel Parcel, err error) {
	err = pool.QueryRow(ctx, bookSQL, functool.IdempotencyKey(ctx), s.Order, s.Payment, s.Country).Scan(&parcel.Number)
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok && refusal.ConstraintName == "served_country" {
		return parcel, functool.Reject("we do not ship to " + s.Country)
	}
	if _, unreachable := errors.AsType[*pgconn.ConnectError](err); unreachable {
		return parcel, functool.NotExecuted(err.Error(), 0)
	}
	return parcel, err
}
