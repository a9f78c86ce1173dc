package exectest

import (
	"runtime/debug"
	"slices"
)

// HasRaceDetector reports whether the running program was built with -race.
func HasRaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
