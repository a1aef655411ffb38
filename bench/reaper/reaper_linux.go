package reaper

import (
	"os"
	"os/exec"
	"strconv"
	"syscall"
)

// script is the reaper. Its standard input is the pipe, and its argument is the pipe's inode number. It repeats the
// search because a process can fork just before it is killed. It adds the system's directories to the path, because
// the tests must also run with only Go on the path.
const script = `
PATH=$PATH:/usr/bin:/bin
read -r _
exec </dev/null
while pids=$(find /proc/[0-9]*/fd -lname "pipe:?$1]" | cut -d/ -f3) && [ -n "$pids" ]; do
	kill -KILL $pids
	sleep 0.1
done`

func start() error {
	// The write end stays a bare descriptor, because the garbage collector would close an os.File.
	var ends [2]int
	if err := syscall.Pipe2(ends[:], syscall.O_CLOEXEC); err != nil {
		return err
	}
	readEnd := os.NewFile(uintptr(ends[0]), "reaper")
	defer readEnd.Close()
	var pipe syscall.Stat_t
	if err := syscall.Fstat(ends[0], &pipe); err != nil {
		return err
	}
	cmd := exec.Command("/bin/sh", "-c", script, "reaper", strconv.FormatUint(pipe.Ino, 10))
	cmd.Stdin = readEnd
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // The reaper must survive Ctrl-C.
	if err := cmd.Start(); err != nil {
		return err
	}
	// A duplicate does not have the close-on-exec flag, so every later child inherits it.
	_, err := syscall.Dup(ends[0])
	return err
}
