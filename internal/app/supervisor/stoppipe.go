package supervisor

import (
	"io"
	"os"
	"os/exec"
	"strconv"
	"syscall"
	"time"
)

// The stop pipe keeps the order of a drain when a host signals all processes at once. Without it, a Python app's tool
// server would stop while a dispatcher still calls it.
//
// Each child inherits the read end of its own pipe. The supervisor writes a byte when its drain begins, and closes the
// pipe when this child is to stop. A child that gets a signal and then reads the byte waits for the pipe to close. If
// no byte arrives within announceTimeout, the signal was for this child alone, and it stops. _app/shutdown.py does the
// same in Python.
const (
	stopPipeVariable = "_LEASEHOLD_STOP_PIPE"
	announceTimeout  = time.Second
)

// passStopPipe lets cmd inherit the read end.
func passStopPipe(cmd *exec.Cmd, pipe *os.File) {
	const firstExtraFile = 3
	cmd.Env = append(cmd.Environ(), stopPipeVariable+"="+strconv.Itoa(firstExtraFile+len(cmd.ExtraFiles)))
	cmd.ExtraFiles = append(cmd.ExtraFiles, pipe)
}

// inheritStopPipe returns nil if this process has no supervisor. Its own children do not inherit the pipe.
func inheritStopPipe() *os.File {
	fd, err := strconv.Atoi(os.Getenv(stopPipeVariable))
	var stat syscall.Stat_t
	if err != nil || syscall.Fstat(fd, &stat) != nil || stat.Mode&syscall.S_IFMT != syscall.S_IFIFO {
		return nil
	}
	_ = os.Unsetenv(stopPipeVariable)
	syscall.CloseOnExec(fd)
	_ = syscall.SetNonblock(fd, true) // for deadlines
	return os.NewFile(uintptr(fd), "stop pipe")
}

// awaitSupervisor returns when a child that has received a signal may stop.
func awaitSupervisor(pipe *os.File) {
	_ = pipe.SetReadDeadline(time.Now().Add(announceTimeout))
	if _, err := pipe.Read(make([]byte, 1)); err == nil {
		_ = pipe.SetReadDeadline(time.Time{})
		_, _ = io.Copy(io.Discard, pipe)
	}
}
