package verdict

import "time"

// DefaultMaxRequest is the max_request of a built-in adapter whose calls are not longer than that.
const DefaultMaxRequest = time.Minute

// MaxRequest returns the max_request of a tool whose calls can run for longest. A setting that has
// its default value grows to that time, so that a long call needs only its timeout.
func MaxRequest(setting, longest time.Duration) time.Duration {
	if setting == DefaultMaxRequest {
		return max(setting, longest)
	}
	return setting
}
