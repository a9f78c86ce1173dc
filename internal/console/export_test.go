package console

import "github.com/leasehold/leasehold/internal/testutil/listenertest"

// Hurry makes a server impatient before it runs.
func Hurry(s *Server) { listenertest.Hurry(s.server) }
