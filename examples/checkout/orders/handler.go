package orders

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net/http"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/leasehold/leasehold/pkg/client"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// Handler serves POST /orders. A client may send an order again, and it is placed once.
func Handler(pool *pgxpool.Pool, log *slog.Logger) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /orders", func(w http.ResponseWriter, r *http.Request) {
		var order Order
		err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 4<<10)).Decode(&order)
		if err != nil || order.ID == "" || order.Cents <= 0 || order.Card == "" || order.Country == "" {
			http.Error(w, "an order is JSON with an id, positive cents, a card and a country", http.StatusBadRequest)
			return
		}
		switch err := place(r.Context(), pool, order); {
		case err == nil:
			w.WriteHeader(http.StatusAccepted)
		case errors.Is(err, protocol.ErrInvalid):
			http.Error(w, err.Error(), http.StatusBadRequest)
		case errors.Is(err, protocol.ErrTaskConflict):
			http.Error(w, "another order has this id", http.StatusConflict)
		default:
			log.ErrorContext(r.Context(), "failed to place an order", "error", err)
			http.Error(w, "try again", http.StatusServiceUnavailable)
		}
	})
	return mux
}

// place stores an order and submits its task in one transaction, so neither exists without the other.
func place(ctx context.Context, pool *pgxpool.Pool, order Order) error {
	input, err := json.Marshal(order)
	if err != nil {
		return err
	}
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		task := client.NewTask{TaskID: client.TaskID("order-" + order.ID), Workflow: checkout.Name(), Input: input}
		if _, err := client.Submit(ctx, tx, task); err != nil {
			return err
		}
		_, err := tx.Exec(ctx, "INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING", order.ID, order.Cents)
		return err
	})
}
