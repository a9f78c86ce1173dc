package verdict

import "time"

// DefaultMaxRequest is the max_request of a built-in adapter whose calls are not longer than that.
const DefaultMaxRequest = time.Minute

// MaxRequest returns a tool's max_request. longest is how long one of its calls can run. If setting has the default
// value, it is raised to longest, so that a tool with long calls needs to set only its timeout.
func MaxRequest(setting, longest time.Duration) time.Duration {
	if setting == DefaultMaxRequest {
		return max(setting, longest)
	}
	return setting
}
