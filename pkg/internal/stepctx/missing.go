package stepctx

// Need names a tool, a model or a field of the run's input, or says why the worker's app is unavailable. A parked run's journal has it.
type Need struct {
	Tool  string `json:"missing_tool,omitempty"`
	Model string `json:"missing_model,omitempty"`
	App   string `json:"missing_app,omitempty"`
	Field string `json:"missing_field,omitempty"`
}

// MissingError is the error of a local step whose worker lacks a tool or a model. During a rollout another worker
// may have it, so the run waits for one instead of using an attempt. The workflow gets the error only if
// that wait ends without a worker.
type MissingError struct {
	Need
	Err error
}

func (e *MissingError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *MissingError) Unwrap() error { return e.Err }
