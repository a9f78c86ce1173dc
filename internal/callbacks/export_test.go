package callbacks

// MaxConns is how many connections are open at once.
const MaxConns = maxConns

// Status is the HTTP status that goes with a code.
func Status(code string) int { return answerOf(code).status }
