package cli

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// devSources watches the configuration and the modules that the app has imported. It polls, which also
// works on a container's mounts, and with editors that replace a file to save it.
type devSources struct {
	// list is the file to which the app's processes append "VERSION PATH" for each module, in _app/sources.py.
	list string
	// loaded maps each path to the version that is in use.
	loaded map[string]string
	// neighbors are the Python files that were in the folders of the loaded files at the last reset.
	neighbors []string
	// pending has the changes that the last poll found.
	pending map[string]string
}

func newDevSources(dir, configFile string) *devSources {
	s := &devSources{list: filepath.Join(dir, "imported.txt"), loaded: map[string]string{}}
	if configFile != "" {
		s.loaded[configFile] = ""
	}
	s.reset()
	return s
}

// environ returns the variable that makes a process of the app append its modules to s.list. s may be nil.
func (s *devSources) environ() []string {
	if s == nil {
		return nil
	}
	return []string{"_LEASEHOLD_SOURCES=" + s.list}
}

// reset records the current version of each watched file. Call it before loading the app. Known files
// stay watched, because a load that fails does not import all of them.
func (s *devSources) reset() {
	_ = os.Remove(s.list) // an outdated line causes one needless reload at most
	for path := range s.loaded {
		s.loaded[path] = fileVersion(path)
	}
	s.neighbors = s.listNeighbors()
	s.pending = nil
}

// changed returns the name of a changed file once two calls in a row find the same changes, and otherwise "". Saving
// several files thus causes one reload. If the last load has failed, a new Python file beside a loaded one counts too:
// it may be the module that was missing.
func (s *devSources) changed(failed bool) string {
	s.readList()
	changes := map[string]string{}
	for path, loaded := range s.loaded {
		if version := fileVersion(path); version != loaded {
			changes[path] = version
		}
	}
	if failed {
		for _, path := range s.listNeighbors() {
			if !slices.Contains(s.neighbors, path) && s.loaded[path] == "" {
				changes[path] = fileVersion(path)
			}
		}
	}
	settled := len(changes) > 0 && maps.Equal(changes, s.pending)
	s.pending = changes
	if !settled {
		return ""
	}
	here, _ := os.Getwd() // only shortens the name
	return strings.TrimPrefix(slices.Min(slices.Collect(maps.Keys(changes))), here+"/")
}

func (s *devSources) readList() {
	text, _ := os.ReadFile(s.list) // it is missing until the first import
	for line := range strings.Lines(string(text)) {
		line, complete := strings.CutSuffix(line, "\n")
		version, path, _ := strings.Cut(line, " ")
		if _, known := s.loaded[path]; complete && !known {
			s.loaded[path] = version
		}
	}
}

func (s *devSources) listNeighbors() (paths []string) {
	folders := map[string]bool{}
	for path := range s.loaded {
		if filepath.Ext(path) == ".py" {
			folders[filepath.Dir(path)] = true
		}
	}
	for folder := range folders {
		entries, _ := os.ReadDir(folder) // it may have been deleted
		for _, entry := range entries {
			if filepath.Ext(entry.Name()) == ".py" {
				paths = append(paths, filepath.Join(folder, entry.Name()))
			}
		}
	}
	return paths
}

// fileVersion is empty for a missing file.
func fileVersion(path string) string {
	info, err := os.Stat(path)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d/%d", info.ModTime().UnixNano(), info.Size())
}
