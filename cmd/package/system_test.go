//go:build linux

package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/redis/go-redis/v9"
)

// checkListing checks the paths, modes and owners in a package's file listing.
func checkListing(t *testing.T, listing string) {
	for _, want := range []string{
		`-rwxr-xr-x .*root.*/usr/bin/troupe`, `-rw-r--r-- .*root.*/usr/lib/systemd/system/troupe.service`,
		`-rw-r----- .*troupe.*/etc/troupe/troupe.conf`, `drwxr-x--- .*troupe.*/var/lib/troupe`,
	} {
		if !regexp.MustCompile(want).MatchString(listing) {
			t.Errorf("%s is not in\n%s", want, listing)
		}
	}
}

func TestRPM(t *testing.T) {
	requireTools(t, "rpm")
	file := released(t, "troupe_VERSION_ARCH.rpm")
	checkListing(t, output(t, "rpm", "-qplv", file))
	if got := output(t, "rpm", "-qpc", file); got != "/etc/troupe/troupe.conf\n" {
		t.Errorf("configuration files: %q", got)
	}
}

// TestDeb traces the unit's command, and checks every system call against the unit's restrictions. try-deb runs the
// unit under a real systemd, but cannot notice a refused call whose error the node ignores.
func TestDeb(t *testing.T) {
	requireTools(t, "dpkg-deb", "systemd-analyze", "strace", "prlimit", "setpriv")
	file := released(t, "troupe_VERSION_ARCH.deb")
	checkListing(t, output(t, "dpkg-deb", "--contents", file))
	dir, ports := t.TempDir(), freePorts(t, 2)
	output(t, "dpkg-deb", "--extract", file, dir)
	unitFile, unit := dir+"/usr/lib/systemd/system/troupe.service", map[string]string{}
	for line := range strings.Lines(output(t, "cat", unitFile)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		unit[name] = value
	}
	output(t, "systemd-analyze", "security", "--offline=yes", "--threshold=20", unitFile)

	relocate := strings.NewReplacer(" /", " "+dir+"/", "\nport 6379", fmt.Sprintf(`
port %s
console-port %s
cluster deb-%[1]s
cluster-mode-port 0
gossip-port 0
actor-port 0
peer-port 0`, ports[0], ports[1]))
	// The package's postinst script generates the cluster secret. Adapt the script to skip systemd and to leave the
	// current user as the secret's owner.
	script := strings.NewReplacer("=/etc", "="+dir+"/etc", "/run/systemd", dir+"/run/systemd",
		"troupe:troupe", fmt.Sprint(os.Geteuid()))
	output(t, "sh", "-c", script.Replace(output(t, "dpkg-deb", "--info", file, "postinst")))
	conf := dir + "/etc/troupe/troupe.conf"
	check(t, os.WriteFile(conf, []byte(relocate.Replace(output(t, "cat", conf))), 0o600))
	manager, err := net.ListenPacket("unixgram", dir+"/notify")
	check(t, err)
	defer manager.Close()
	var fileLimit syscall.Rlimit
	check(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &fileLimit))
	_, err = fmt.Sscan(unit["LimitNOFILE"], &fileLimit.Cur)
	check(t, err)

	for run := range int64(2) {
		limits := []string{fmt.Sprint("--nofile=", min(fileLimit.Cur, fileLimit.Max)), "setpriv", "--no-new-privs",
			"strace", "-DfAy", "-o", dir + "/calls"}
		cmd := exec.Command("prlimit", append(limits, strings.Fields(relocate.Replace(" "+unit["ExecStart"]))...)...)
		cmd.Dir, cmd.Env = "/", []string{"NOTIFY_SOCKET=" + dir + "/notify", "PATH=" + os.Getenv("PATH")}
		node := start(t, cmd)
		awaitNotification(t, manager, "READY=1")
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + ports[0], MaxRetries: -1,
			ReadTimeout: waitTimeout})
		if n, err := client.Incr(t.Context(), "starts").Result(); n != run+1 {
			t.Fatalf("start %d: INCR returned %d, %v", run+1, n, err)
		}
		for _, command := range [][]any{{"SAVE"}, {"BGREWRITEAOF"}, {"CONFIG", "REWRITE"}, {"INFO", "everything"}} {
			check(t, client.Do(t.Context(), command...).Err())
		}
		check(t, client.Close())
		node.stop(t)
		awaitNotification(t, manager, "STOPPING=1")
	}
	checkSandbox(t, output(t, "cat", dir+"/calls"), unit, dir)
}

// awaitNotification waits for a message to the service manager that starts with want.
func awaitNotification(t *testing.T, manager net.PacketConn, want string) {
	t.Helper()
	check(t, manager.SetDeadline(time.Now().Add(waitTimeout)))
	for message := make([]byte, 4096); !strings.HasPrefix(string(message), want); {
		_, _, err := manager.ReadFrom(message)
		check(t, err)
	}
}

// checkSandbox checks a system call trace against the unit's sandbox settings.
func checkSandbox(t *testing.T, trace string, unit map[string]string, dir string) {
	calls := []string{unit["SystemCallFilter"]}
	for i := 0; i < len(calls); i++ {
		if calls[i][0] == '@' {
			listing := output(t, "systemd-analyze", "syscall-filter", calls[i])
			calls = append(calls, strings.Fields(regexp.MustCompile(`#.*`).ReplaceAllString(listing, ""))[1:]...)
		}
	}
	for pattern, allowed := range map[string]func(string) bool{
		`(?m)^\d+ +(\w+)\(`: func(call string) bool { return slices.Contains(calls, call) },
		`socket\((AF_\w+)`: func(family string) bool {
			return strings.Contains(unit["RestrictAddressFamilies"], family)
		},
		`(PROT_[\w|]+)`: func(rights string) bool { return !strings.Contains(rights, "PROT_EXEC") },
		`openat.*O_(?:WRONLY|RDWR).*= \d+<(.*)>`: func(path string) bool {
			return strings.HasPrefix(path, dir+"/var/lib/"+unit["StateDirectory"]) ||
				strings.HasPrefix(path, dir+unit["ReadWritePaths"])
		},
	} {
		found := regexp.MustCompile(pattern).FindAllStringSubmatch(trace, -1)
		if i := slices.IndexFunc(found, func(m []string) bool { return !allowed(m[1]) }); i >= 0 {
			t.Errorf("the unit forbids %s", found[i][0])
		} else if len(found) == 0 {
			t.Errorf("nothing in the trace matches %s", pattern)
		}
	}
}

// TestImage runs the image's entry point as the image's user, in a chroot that holds only the image's files.
func TestImage(t *testing.T) {
	image, err := tarball.ImageFromPath(released(t, imageFile), nil)
	check(t, err)
	config, err := image.ConfigFile()
	check(t, err)
	if os.Geteuid() != 0 {
		t.Skip("chroot requires root")
	}
	dir, port, c := t.TempDir(), freePorts(t, 1)[0], config.Config
	unpack := exec.Command("tar", "-xC", dir)
	unpack.Stdin = mutate.Extract(image)
	check(t, unpack.Run())
	check(t, os.Chmod(dir, 0o755))
	var user syscall.Credential
	_, err = fmt.Sscanf(c.User, "%d:%d", &user.Uid, &user.Gid)
	check(t, err)
	for run := range int64(2) {
		node := start(t, &exec.Cmd{
			Path: c.Entrypoint[0], Env: c.Env, Dir: c.WorkingDir,
			Args: append(c.Entrypoint, "--bind=127.0.0.1", "--port="+port, "--cluster=image-"+port,
				"--cluster-mode-port=0", "--console-port=0", "--gossip-port=0", "--actor-port=0", "--peer-port=0"),
			SysProcAttr: &syscall.SysProcAttr{Chroot: dir, Credential: &user},
		})
		client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, ReadTimeout: waitTimeout})
		await(t, func() error { return client.DBSize(t.Context()).Err() })
		if n, err := client.Incr(t.Context(), "starts").Result(); n != run+1 {
			t.Fatalf("start %d: INCR returned %d, %v", run+1, n, err)
		}
		check(t, client.Close())
		node.stop(t)
	}
}
