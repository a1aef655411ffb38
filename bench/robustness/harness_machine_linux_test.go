package robustness

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// A loopDisk is an ext4 file system on a loop device, whose power a test can cut. It needs root and a private mount
// namespace. The kernel releases the loop device when the file system is unmounted, which also happens when the
// namespace ends, so even a test that is killed leaves no device behind.
//
// A cut discards what the file system has not sent to the device. It does not imitate a device that loses its write
// cache or tears a sector.
type loopDisk struct {
	t     *testing.T
	image string // the file behind the loop device
	dir   string // the mount point
}

const (
	loopDiskSize = 2 << 30 // in bytes; the image is sparse

	// These are EXT4_IOC_SHUTDOWN and EXT4_GOING_FLAGS_NOLOGFLUSH in <linux/ext4.h>.
	ext4Shutdown   = 0x8004587d
	ext4NoLogFlush = 2
)

// newLoopDisk creates and mounts a disk. It skips the test if the machine does not permit that.
func newLoopDisk(t *testing.T) *loopDisk {
	t.Helper()
	parent := t.TempDir()
	d := &loopDisk{t: t, image: filepath.Join(t.TempDir(), "image"), dir: filepath.Join(parent, "disk")}
	must(t, os.Mkdir(d.dir, 0o700))
	must(t, os.WriteFile(d.image, nil, 0o600))
	must(t, os.Truncate(d.image, loopDiskSize))
	runOrSkip(t, "mkfs.ext4", "-q", d.image)

	// Each node's mount namespace has a copy of every disk's mount. The parent directory is a shared mount so that an
	// unmount removes those copies too. Otherwise a running node would keep another node's file system alive.
	runOrSkip(t, "mount", "--no-mtab", "--bind", "--make-shared", parent, parent)
	t.Cleanup(func() { must(t, unix.Unmount(parent, unix.MNT_DETACH)) })
	runOrSkip(t, "mount", d.mountArgs()...)
	return d
}

func (d *loopDisk) mountArgs() []string {
	return []string{"--no-mtab", "-t", "ext4", "-o", "loop", d.image, d.dir}
}

// mount mounts the disk again after a cut, which replays ext4's journal.
func (d *loopDisk) mount() {
	d.t.Helper()
	if out, err := exec.Command("mount", d.mountArgs()...).CombinedOutput(); err != nil {
		d.t.Fatalf("cannot mount %s: %v: %s", d.image, err, out)
	}
}

// unmount unmounts the disk. It retries because a child that another goroutine has just forked holds the test's
// descriptors until it calls exec.
func (d *loopDisk) unmount() {
	d.t.Helper()
	var err error
	eventually(d.t, d.dir+" to be unused", func() bool {
		err = unix.Unmount(d.dir, 0)
		return !errors.Is(err, unix.EBUSY)
	})
	must(d.t, err)
}

// checkOwns returns an error unless the open file f is on the loop device that the disk's image backs.
func (d *loopDisk) checkOwns(f *os.File) error {
	var st unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &st); err != nil {
		return err
	}
	device := fmt.Sprintf("%d:%d", unix.Major(st.Dev), unix.Minor(st.Dev))
	backing, err := os.ReadFile("/sys/dev/block/" + device + "/loop/backing_file")
	if err != nil {
		return fmt.Errorf("%s is on device %s, which is not a loop device: %w", f.Name(), device, err)
	}
	image, err := filepath.EvalSymlinks(d.image)
	if err != nil {
		return err
	}
	if string(backing) != image+"\n" {
		return fmt.Errorf("%s is on the loop device of %q instead of %q", f.Name(), backing, image)
	}
	return nil
}

// withRoot calls f with a descriptor of the disk's root directory, after it has checked that very descriptor. The check
// is essential. If the disk were not mounted, the directory would be on the file system of the machine that runs the
// test, and cutPower would shut that down.
func (d *loopDisk) withRoot(f func(fd int) error) {
	d.t.Helper()
	root, err := os.Open(d.dir)
	must(d.t, err)
	defer root.Close()
	must(d.t, d.checkOwns(root))
	must(d.t, f(int(root.Fd())))
}

// cutPower stops the file system at once, without writing its dirty pages or its journal.
func (d *loopDisk) cutPower() {
	d.t.Helper()
	d.withRoot(func(fd int) error { return unix.IoctlSetPointerInt(fd, ext4Shutdown, ext4NoLogFlush) })
}

// writeBack writes none, some or all of the unsynced data to the device, as the kernel may do at any time. It returns
// a description of its choice. No process may be changing the disk's files.
func (d *loopDisk) writeBack(r *rand.Rand) string {
	d.t.Helper()
	switch r.IntN(4) {
	case 0:
		d.withRoot(unix.Syncfs)
		return "all"
	case 1:
		must(d.t, filepath.WalkDir(d.dir, func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() {
				return err
			}
			return writeBackRandomPages(path, r)
		}))
		d.writeSynced("commit", "") // The sync commits ext4's journal, which has the pages' new extents.
		return "random pages"
	default:
		return "none"
	}
}

// writeBackRandomPages writes each dirty page of a file to the device with a probability of one half.
func writeBackRandomPages(path string, r *rand.Rand) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	page := int64(os.Getpagesize())
	for offset := int64(0); err == nil && offset < info.Size(); offset += page {
		if r.IntN(2) == 0 {
			err = unix.SyncFileRange(int(f.Fd()), offset, page, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
		}
	}
	return err
}

// writeSynced durably writes a file in the disk's root directory.
func (d *loopDisk) writeSynced(name, content string) {
	d.t.Helper()
	f, err := os.Create(filepath.Join(d.dir, name))
	must(d.t, err)
	_, err = f.WriteString(content)
	must(d.t, errors.Join(err, f.Sync(), f.Close()))
	d.withRoot(unix.Fsync)
}

// A machine gives a node its own disk, boot ID and network link, so that it can lose power by itself.
type machine struct {
	*node
	disk       *loopDisk
	unplug     func() // removes the network link until the node's next start
	bootID     string
	bootIDFile string // replaces the kernel's boot_id in the node's mount namespace
}

// newMachines puts each node of c on a machine, without starting it. The test must be running in its own namespaces;
// see runInNetworkNamespace.
func newMachines(t *testing.T, c *cluster) (machines []*machine) {
	t.Helper()
	links := newNamespaceNetwork(t, c).(namespaceNetwork)
	for i, n := range c.nodes {
		m := &machine{
			node: n, disk: newLoopDisk(t), unplug: func() { links.unplug(i) },
			bootIDFile: filepath.Join(t.TempDir(), "boot_id"),
		}
		n.dir = filepath.Join(m.disk.dir, "troupe")
		inNetwork := n.wrap
		n.wrap = func(cmd *exec.Cmd) {
			inNetwork(cmd)
			const script = `mount --no-mtab --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"`
			cmd.Args = append([]string{"sh", "-c", script, m.bootIDFile}, cmd.Args...)
			cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWNS
		}
		m.beginBoot()
		machines = append(machines, m)
	}
	return machines
}

// beginBoot chooses a new boot ID, and writes the synced file that the next cut must keep. That file is not written
// just before the cut, because its sync would also commit the directory changes that the node has failed to sync.
func (m *machine) beginBoot() {
	t := m.c.t
	t.Helper()
	id, err := os.ReadFile("/proc/sys/kernel/random/uuid")
	must(t, err)
	m.bootID = string(id)
	must(t, os.WriteFile(m.bootIDFile, id, 0o600))
	m.disk.writeSynced("synced", m.bootID)
}

// cutPower cuts the power of the given machines at the same moment. Their disks keep different amounts of unsynced
// data, and their peers get no connection resets.
func cutPower(r *rand.Rand, machines ...*machine) {
	t := machines[0].c.t
	t.Helper()
	for _, m := range machines {
		m.signal(syscall.SIGSTOP)
	}
	for _, m := range machines {
		// All threads must have stopped, or the node could react to the errors of its disk.
		const options = unix.WSTOPPED | unix.WEXITED | unix.WNOWAIT
		must(t, unix.Waitid(unix.P_PID, m.cmd.Process.Pid, new(unix.Siginfo), options, nil))
		kept := m.disk.writeBack(r)
		must(t, os.WriteFile(filepath.Join(m.disk.dir, "unsynced"), []byte(m.bootID), 0o600))
		m.disk.cutPower()
		t.Logf("%s lost power; unsynced data kept: %s", m.name, kept)
	}
	for _, m := range machines {
		m.unplug()
		m.kill()
		m.checkLog()
		m.disk.unmount()
	}
}

// boot starts the machine after a cut, without waiting for its node. It first proves that the cut was real: the synced
// file must have survived, and the unsynced one must not.
func (m *machine) boot() {
	t := m.c.t
	t.Helper()
	m.disk.mount()
	if got, err := os.ReadFile(filepath.Join(m.disk.dir, "synced")); string(got) != m.bootID {
		t.Fatalf("the disk of %s lost a synced file: got %q, want %q (%v)", m.name, got, m.bootID, err)
	}
	unsynced := filepath.Join(m.disk.dir, "unsynced")
	if got, _ := os.ReadFile(unsynced); string(got) == m.bootID {
		t.Fatalf("the disk of %s kept an unsynced file, so the power failure was not real", m.name)
	}
	must(t, os.RemoveAll(unsynced)) // If the file remained, ext4 would write it back as soon as it is replaced.
	m.beginBoot()
	m.start()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestUnmountedDiskIsRefused checks the safeguard that keeps a power failure away from the machine's own file system.
func TestUnmountedDiskIsRefused(t *testing.T) {
	d := &loopDisk{t: t, image: filepath.Join(t.TempDir(), "image"), dir: t.TempDir()}
	must(t, os.WriteFile(d.image, nil, 0o600))
	root, err := os.Open(d.dir)
	must(t, err)
	defer root.Close()
	if d.checkOwns(root) == nil {
		t.Error("a directory on the machine's own file system was accepted")
	}
}
