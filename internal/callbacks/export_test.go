package callbacks

import "github.com/leasehold/leasehold/internal/testutil/listenertest"

// MaxConns is how many connections are open at once.
const MaxConns = maxConns

// Hurry makes a server impatient before it runs.
func Hurry(s *Server) { listenertest.Hurry(s.server) }

// Status is the HTTP status that goes with a code.
func Status(code string) int { return answerOf(code).status }
