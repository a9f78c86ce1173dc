// Package fakestripe imitates the four requests of Stripe's API that the shop makes. It keeps its state in memory.
package fakestripe

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// DeclinedCard is a payment method that is always declined.
const DeclinedCard = "pm_card_visa_chargeDeclined"

// Server deduplicates writes only by their idempotency key, so its log shows any repeat.
type Server struct {
	// Log gets a line such as "charged ORDER" for each write and each fault.
	Log io.Writer
	// LoseEvery, if positive, drops the response of every Nth write. The next request then gets a 429.
	LoseEvery int
	// Delay passes between a request's effect and its response.
	Delay time.Duration

	mu        sync.Mutex // guards Log and the fields below
	objects   []object
	throttled bool
}

// object is a payment intent or a refund.
type object struct {
	ID       string            `json:"id"`
	Status   string            `json:"status"`
	Payment  string            `json:"payment_intent,omitempty"`
	Metadata map[string]string `json:"metadata"`
	Error    map[string]string `json:"last_payment_error,omitempty"`

	key, order string
}

func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.ParseForm() != nil {
		panic(http.ErrAbortHandler) // the caller is gone
	}
	status, body := s.handle(r)
	time.Sleep(s.Delay)
	w.WriteHeader(status)
	_, _ = w.Write(body) // the caller may be gone
}

func (s *Server) handle(r *http.Request) (status int, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.throttled {
		s.throttled = false
		fmt.Fprintln(s.Log, "throttled")
		return http.StatusTooManyRequests, failure("invalid_request_error", "rate_limit")
	}
	switch r.Method + " " + r.URL.Path {
	case "POST /v1/payment_intents", "POST /v1/refunds":
		if o := s.write(r); o.Status == "succeeded" {
			return http.StatusOK, encode(o)
		}
		return http.StatusPaymentRequired, failure("card_error", "card_declined")
	case "GET /v1/payment_intents/search":
		return http.StatusOK, s.list(func(o object) bool { return strings.Contains(r.FormValue("query"), "'"+o.Metadata["operation"]+"'") })
	case "GET /v1/refunds":
		return http.StatusOK, s.list(func(o object) bool { return o.Payment == r.FormValue("payment_intent") })
	}
	return http.StatusNotFound, failure("invalid_request_error", "resource_missing")
}

func (s *Server) write(r *http.Request) object {
	o := object{
		ID: fmt.Sprint("pi_", len(s.objects)), Status: "succeeded", Payment: r.FormValue("payment_intent"),
		Metadata: map[string]string{"operation": r.FormValue("metadata[operation]")},
		key:      r.Header.Get("Idempotency-Key"), order: r.FormValue("metadata[order]"),
	}
	event := "charged"
	if r.FormValue("payment_method") == DeclinedCard {
		event, o.Status, o.Error = "declined", "requires_payment_method", map[string]string{"message": "card_declined"}
	}
	for _, earlier := range s.objects {
		if earlier.key == o.key {
			return earlier
		}
		if earlier.ID == o.Payment {
			event, o.ID, o.order = "refunded", fmt.Sprint("re_", len(s.objects)), earlier.order
		}
	}
	s.objects = append(s.objects, o)
	fmt.Fprintln(s.Log, event, o.order)
	if s.LoseEvery > 0 && len(s.objects)%s.LoseEvery == 0 {
		s.throttled = true
		fmt.Fprintln(s.Log, "lost")
		panic(http.ErrAbortHandler)
	}
	return o
}

func (s *Server) list(matches func(object) bool) []byte {
	return encode(map[string][]object{"data": slices.DeleteFunc(slices.Clone(s.objects), func(o object) bool { return !matches(o) })})
}

func failure(kind, code string) []byte {
	return encode(map[string]map[string]string{"error": {"type": kind, "code": code, "message": code}})
}

func encode[T any](value T) []byte {
	body, _ := json.Marshal(value) // it has only strings
	return body
}
