package telemetry

import (
	"fmt"
	"io"
	"log/slog"
)

// Fixed keys of log records. All processes use them, so that one search finds every record of a run
// or operation.
const (
	KeyRunID       = "run_id"
	KeyOwner       = "owner"
	KeyEpoch       = "epoch"
	KeyRevision    = "revision"
	KeyOperationID = "operation_id"
	// KeyTraceID is added to every record that has a run or an operation.
	KeyTraceID = "trace_id"
)

// NewLogger returns a logger that writes one record per line. level is debug, info, warn or error.
// format is json or text.
func NewLogger(w io.Writer, level, format string) (*slog.Logger, error) {
	var least slog.Level
	if err := least.UnmarshalText([]byte(level)); err != nil {
		return nil, fmt.Errorf("log level: %w", err)
	}
	options := &slog.HandlerOptions{Level: least}
	switch format {
	case "json":
		return slog.New(WithTrace(slog.NewJSONHandler(w, options))), nil
	case "text":
		return slog.New(WithTrace(slog.NewTextHandler(w, options))), nil
	}
	return nil, fmt.Errorf("log format: %q is neither json nor text", format)
}
