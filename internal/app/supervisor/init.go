package supervisor

import (
	"context"
	"errors"
	"os"
	"syscall"
)

// RunAsInit runs this program again as a child, and returns its exit code. The end of ctx sends it SIGTERM.
//
// Process 1 inherits every orphan, such as a tool's background job, and must collect it or leave a zombie.
// A process with a Group cannot do that, because it would also collect the exits for which the group waits.
func RunAsInit(ctx context.Context) (int, error) {
	executable, err := os.Executable()
	if err != nil {
		return 0, err
	}
	child, err := os.StartProcess(executable, os.Args, &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		return 0, err
	}
	defer context.AfterFunc(ctx, func() { _ = child.Signal(syscall.SIGTERM) })()
	for {
		var status syscall.WaitStatus
		switch pid, err := syscall.Wait4(-1, &status, 0, nil); {
		case err != nil && !errors.Is(err, syscall.EINTR):
			return 0, err
		case pid == child.Pid && status.Signaled():
			return 128 + int(status.Signal()), nil
		case pid == child.Pid:
			return status.ExitStatus(), nil
		}
	}
}
