package procgroup

import "os"

// Pretend sets the group's ID to pid, to simulate reuse of the ID after the group was reaped.
func Pretend(g *Group, pid int) { g.cmd.Process = &os.Process{Pid: pid} }
