//go:build release

package mcpendpoint_test

import (
	"context"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/doctest"
)

const requirements = "testdata/requirements.txt"

// noTelemetry keeps the frameworks from contacting their makers.
var noTelemetry = []string{
	"OPENAI_AGENTS_DISABLE_TRACING=1", "OTEL_SDK_DISABLED=true", "FASTMCP_CHECK_FOR_UPDATES=off",
	"PYDANTIC_AI_NO_VERSION_CHECK=1", "PYDANTIC_AI_NO_BANNER=1",
}

// installing keeps parallel tests from installing the same packages twice.
var installing sync.Mutex

// python returns an interpreter that can import the pinned packages.
func python(t *testing.T) string {
	t.Helper()
	installing.Lock()
	defer installing.Unlock()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "../../../.ci/venv.sh", requirements, "--no-deps")
	cmd.Stderr, cmd.WaitDelay = t.Output(), time.Second
	venv, err := cmd.Output()
	if err != nil {
		t.Fatalf("install %s, which needs Python 3.15 or later with venv: %v", requirements, err)
	}
	return strings.TrimSpace(string(venv)) + "/bin/python"
}

// pythonPackages returns the pinned clients.
func pythonPackages(t *testing.T) []string {
	return regexp.MustCompile(`(?m)^(mcp|openai-agents|pydantic-ai-slim)==.*`).FindAllString(doctest.Read(t, requirements), -1)
}
