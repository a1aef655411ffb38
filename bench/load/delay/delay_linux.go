package delay

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	// mtu is the size of the largest packet in bytes. It is close to the default of the loopback device.
	mtu = 65000
	// maxUnreadPackets limits the kernel's queue for the TUN device, and maxDelayedBytes limits the packets that have
	// been read but are not yet due. Further packets are dropped, as in a router.
	maxUnreadPackets = 20_000
	maxDelayedBytes  = 256 << 20
	// idleWait is how long an idle network takes to notice that the program has exited.
	idleWait = 50 * time.Millisecond
)

// Run is like cmd.Run, but adds roundTrip to every round trip between cmd and its descendants over 127.0.0.0/8. They
// cannot reach any other process. If the network cannot be set up, the error wraps ErrUnavailable and cmd does not run.
func Run(cmd *exec.Cmd, roundTrip time.Duration) error {
	result := make(chan error)
	go func() {
		// Only this thread and the processes that it starts enter the namespace. The thread is never unlocked, so no
		// other goroutine will run on it.
		runtime.LockOSThread()
		result <- runInNamespace(cmd, roundTrip)
	}()
	return <-result
}

func runInNamespace(cmd *exec.Cmd, roundTrip time.Duration) error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("%w: creating a network namespace: %w", ErrUnavailable, err)
	}
	tun, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("%w: opening /dev/net/tun: %w", ErrUnavailable, err)
	}
	defer unix.Close(tun)
	if err := redirectLoopback(tun); err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		return err
	}
	var exited atomic.Bool
	result := make(chan error)
	go func() {
		err := cmd.Wait()
		exited.Store(true)
		result <- err
	}()
	if err := forward(tun, roundTrip/2, &exited); err != nil {
		err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM))
		<-result
		return err
	}
	return <-result
}

// redirectLoopback creates the TUN device in the thread's namespace, and sends all loopback traffic to it.
func redirectLoopback(tun int) error {
	request, err := unix.NewIfreq(device)
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(tun, unix.TUNSETIFF, request); err != nil {
		return fmt.Errorf("creating a TUN device: %w", err)
	}
	// By default, the kernel drops a packet that has a loopback address and arrives on another device.
	for name, value := range map[string]string{"route_localnet": "1", "accept_local": "1", "rp_filter": "0"} {
		for _, scope := range []string{"all", device} {
			if err := os.WriteFile("/proc/sys/net/ipv4/conf/"+scope+"/"+name, []byte(value), 0); err != nil {
				return err
			}
		}
	}
	for _, line := range []string{
		fmt.Sprintf("ip link set lo mtu %d up", mtu),
		fmt.Sprintf("ip link set %s mtu %d txqueuelen %d up", device, mtu, maxUnreadPackets),
		"tc qdisc add dev lo clsact",
		"tc filter add dev lo egress protocol ip u32 match u32 0 0 action mirred egress redirect dev " + device,
	} {
		args := strings.Fields(line)
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			// The error is not wrapped, because the caller would take its exit status for that of the program.
			return fmt.Errorf("%s: %v %s", line, err, bytes.TrimSpace(out))
		}
	}
	return nil
}

type packet struct {
	due  time.Time
	data []byte
}

// forward writes each packet of the TUN device back to it after the delay, in order, until stop is set. It waits in
// ppoll, because Go's timers can be a millisecond late. Its system calls bypass the Go scheduler, whose handoffs would
// take CPU time from the servers that are being measured.
func forward(tun int, delay time.Duration, stop *atomic.Bool) error {
	// The program has already started, so it does not inherit this setting.
	if err := unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0); err != nil {
		return fmt.Errorf("reducing the timer slack: %w", err)
	}
	var queue []packet
	queuedBytes, buf := 0, make([]byte, mtu)
	for !stop.Load() {
		n, readErr := rawIO(unix.SYS_READ, tun, buf)
		if readErr != 0 && readErr != unix.EAGAIN {
			return fmt.Errorf("reading a packet to delay: %w", readErr)
		}
		now, wait := time.Now(), idleWait
		if readErr == 0 && queuedBytes+n <= maxDelayedBytes {
			queue, queuedBytes = append(queue, packet{now.Add(delay), bytes.Clone(buf[:n])}), queuedBytes+n
		}
		if len(queue) > 0 {
			wait = queue[0].due.Sub(now)
		}
		switch {
		case wait <= 0:
			if _, errno := rawIO(unix.SYS_WRITE, tun, queue[0].data); errno != 0 {
				return fmt.Errorf("delivering a delayed packet: %w", errno)
			}
			queue, queuedBytes = queue[1:], queuedBytes-len(queue[0].data)
		case readErr == unix.EAGAIN:
			poll, timeout := unix.PollFd{Fd: int32(tun), Events: unix.POLLIN}, unix.NsecToTimespec(int64(wait))
			_, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&poll)), 1,
				uintptr(unsafe.Pointer(&timeout)), 0, 0, 0)
			if errno != 0 && errno != unix.EINTR {
				return fmt.Errorf("waiting for a packet to delay: %w", errno)
			}
		}
	}
	return nil
}

// rawIO calls read or write on a non-blocking descriptor.
func rawIO(call uintptr, fd int, b []byte) (int, unix.Errno) {
	n, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	return int(n), errno
}
