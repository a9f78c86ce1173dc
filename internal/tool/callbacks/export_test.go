package callbacks

// MaxConns is the limit on open connections.
const MaxConns = maxConns

// Status returns the HTTP status of a response code.
func Status(code string) int { return responseFor(code).status }
