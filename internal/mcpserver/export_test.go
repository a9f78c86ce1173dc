package mcpserver

import "time"

// ExpireDescription makes the next request ask the tool's server again.
func (s *Server) ExpireDescription(tool string) {
	d := s.tools[tool].remote
	d.mu.Lock()
	defer d.mu.Unlock()
	d.askedAt = time.Time{}
}
