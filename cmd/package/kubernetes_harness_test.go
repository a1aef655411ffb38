//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/gateway/node/version"
)

// nextTag is a second tag of the image. An upgrade to it replaces every pod.
const nextTag = "next"

// importedImages makes the tests share one call of importImages.
var importedImages struct {
	once sync.Once
	err  error
}

// importImages gives the container runtime the image in the given file, and that of the pods' sandboxes, which it
// builds in dir.
func importImages(file, dir string) error {
	pause := image{tag: "pause", binary: filepath.Join(dir, "pause")}
	if _, err := run("", "env", "CGO_ENABLED=0", "go", "build", "-o", pause.binary, "./sandbox/pause"); err != nil {
		return err
	}
	pauseFile, err := pause.write(dir)
	if err != nil {
		return err
	}
	for _, f := range []string{pauseFile, file} {
		if _, err := run("", "ctr", "-n", "k8s.io", "images", "import", f); err != nil {
			return err
		}
	}
	const repository = "docker.io/library/troupe:"
	_, err = run("", "ctr", "-n", "k8s.io", "images", "tag", repository+version.Number, repository+nextTag)
	return err
}

// run runs a program with the given input, and returns its standard output. The error includes its standard error.
func run(input, program string, args ...string) (string, error) {
	cmd := exec.Command(program, args...)
	cmd.Stdin = strings.NewReader(input)
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("%s %v: %w\n%s%s", program, args, err, out, exit.Stderr)
	}
	return string(out), err
}

// installation is a Helm release named troupe, in its own namespace, which enforces the restricted security standard.
type installation struct {
	t         *testing.T
	namespace string
	volumes   string // the directory of its volumes
	chart     string // the path of the packaged chart
}

// newInstallation prepares a namespace. It skips the test unless that runs under sandbox/kubernetes.
func newInstallation(t *testing.T) *installation {
	sandbox := os.Getenv("SANDBOX")
	if sandbox == "" || !strings.HasPrefix(os.Getenv("KUBECONFIG"), sandbox) {
		t.Skip("this test needs the cluster of sandbox/kubernetes, which `.ci/nightly deployment` starts")
	}
	file := released(t, imageFile)
	t.Parallel()
	importedImages.once.Do(func() { importedImages.err = importImages(file, t.TempDir()) })
	check(t, importedImages.err)
	name := strings.ToLower(strings.TrimPrefix(t.Name(), "TestKubernetes"))
	in := &installation{t, name, filepath.Join(sandbox, "volumes", name), released(t, chartFile)}
	in.apply(`{apiVersion: v1, kind: Namespace,
		metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}}`, name)
	t.Cleanup(func() {
		if t.Failed() {
			in.logState()
		}
		in.kubectl("delete", "statefulset", "--all", "--cascade=orphan")
		in.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
	})
	return in
}

func (in *installation) logState() {
	for _, args := range [][]string{
		{"get", "pods,jobs,pvc", "-o", "wide"},
		{"events", "--types=Warning"},
		{"logs", "-l", "app.kubernetes.io/name=troupe", "--prefix", "--tail=40", "--ignore-errors"},
	} {
		out, err := in.tryKubectl("", args...)
		in.t.Log(out, err)
	}
}

func (in *installation) tryKubectl(input string, args ...string) (string, error) {
	return run(input, "kubectl", append([]string{"-n", in.namespace}, args...)...)
}

func (in *installation) kubectl(args ...string) string {
	in.t.Helper()
	out, err := in.tryKubectl("", args...)
	check(in.t, err)
	return out
}

// apply creates an object from a YAML mapping in flow style.
func (in *installation) apply(format string, args ...any) {
	in.t.Helper()
	text := "---\n" + strings.ReplaceAll(fmt.Sprintf(format, args...), "\t", " ")
	_, err := in.tryKubectl(text, "apply", "-f", "-")
	check(in.t, err)
}

// addVolume adds an empty local volume, which only the claim with the given name can bind. It returns its directory.
func (in *installation) addVolume(claim string) string {
	in.t.Helper()
	check(in.t, os.MkdirAll(in.volumes, 0o755))
	dir, err := os.MkdirTemp(in.volumes, claim+"-")
	check(in.t, err)
	in.apply(`{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s-%s}, spec: {
		capacity: {storage: 8Gi}, accessModes: [ReadWriteOnce, ReadWriteMany], local: {path: %s},
		claimRef: {namespace: %[1]s, name: %[4]s},
		nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [
			{key: kubernetes.io/hostname, operator: Exists}]}]}}}}`, in.namespace, filepath.Base(dir), dir, claim)
	return dir
}

// addDataVolumes adds the volumes of the first n pods, and returns their directories.
func (in *installation) addDataVolumes(n int) (dirs []string) {
	for i := range n {
		dirs = append(dirs, in.addVolume("data-"+pod(i)))
	}
	return dirs
}

func pod(ordinal int) string { return fmt.Sprint("troupe-", ordinal) }

// helm runs a Helm command, and waits until the cluster has settled with the given number of pods.
func (in *installation) helm(pods int, args ...string) {
	in.t.Helper()
	in.t.Log("helm", args)
	output(in.t, "helm", append(args, "-n", in.namespace)...)
	in.awaitSettled(pods)
}

// smallRequests lets the pods of all tests fit on one small machine.
const smallRequests = "resources.requests.cpu=10m,resources.requests.memory=64Mi"

func (in *installation) install(pods int, values string) {
	in.t.Helper()
	in.helm(pods, "install", "troupe", in.chart, "--set", smallRequests,
		"--set", fmt.Sprintf("replicas=%d,%s", pods, values))
}

// upgrade runs the command that the documentation gives.
func (in *installation) upgrade(pods int, values string) {
	in.t.Helper()
	in.helm(pods, "upgrade", "troupe", in.chart, "--reuse-values", "--set", values)
}

// expectRefusal checks that an upgrade with the given values fails with an error that contains want.
func (in *installation) expectRefusal(values, want string) {
	in.t.Helper()
	_, err := run("", "helm", "upgrade", "troupe", in.chart, "-n", in.namespace, "--reuse-values", "--set", values)
	if err == nil || !strings.Contains(err.Error(), want) {
		in.t.Fatalf("an upgrade with %s returned %v, want %q", values, err, want)
	}
}

// awaitSettled waits until the given number of pods are up to date and ready, and are the cluster's only members.
func (in *installation) awaitSettled(pods int) {
	in.t.Helper()
	in.kubectl("rollout", "status", "statefulset/troupe", "--timeout=6m")
	await(in.t, func() error {
		time.Sleep(time.Second) // Each attempt starts several programs.
		names := strings.Fields(in.kubectl("get", "pods", "-l", "app.kubernetes.io/name=troupe", "-o", "name"))
		if len(names) != pods {
			return fmt.Errorf("the pods are %v", names)
		}
		st, err := in.status()
		if err != nil {
			return err
		}
		unsettled := func(n nodeStatus) bool { return n.State != "up" || n.Shards == 0 }
		if len(st.Nodes) != pods || slices.ContainsFunc(st.Nodes, unsettled) || len(st.Moves) > 0 {
			return fmt.Errorf("the nodes are %+v", st.Nodes)
		}
		if pods >= 3 {
			_, err = in.troupe("cluster", "status", "--wait", "--wait-timeout=0")
		}
		return err
	})
}

// troupe runs a command in the first pod.
func (in *installation) troupe(args ...string) (string, error) {
	return in.tryKubectl("", append([]string{"exec", pod(0), "--", "troupe"}, args...)...)
}

// clusterStatus and nodeStatus hold the fields of `troupe cluster status --json` that the tests need.
type clusterStatus struct {
	Nodes []nodeStatus
	Moves []struct{}
}

type nodeStatus struct {
	Name, State, Zone string
	Shards            int
}

func (in *installation) status() (st clusterStatus, _ error) {
	text, err := in.troupe("cluster", "status", "--json")
	return st, errors.Join(err, json.Unmarshal([]byte(text), &st))
}

// replacePods calls remove, and waits until the pods with the given ordinals have been replaced. It compares UIDs,
// because kubectl can wait forever for the deletion of a name that has been reused.
func (in *installation) replacePods(remove func(), ordinals ...int) {
	in.t.Helper()
	uid := func(i int) string {
		return in.kubectl("get", "pod", pod(i), "--ignore-not-found", "-o", "jsonpath={.metadata.uid}")
	}
	before := map[int]string{}
	for _, i := range ordinals {
		before[i] = uid(i)
	}
	remove()
	for i, old := range before {
		await(in.t, func() error {
			if now := uid(i); now == old || now == "" {
				time.Sleep(time.Second)
				return fmt.Errorf("%s has not been replaced", pod(i))
			}
			return nil
		})
	}
}

// breakVolume keeps the next pod that needs the volume in dir from starting, until repair is called.
func (in *installation) breakVolume(dir string) (repair func()) {
	check(in.t, os.Rename(dir, dir+"-away"))
	return func() { check(in.t, os.Rename(dir+"-away", dir)) }
}

// awaitOutput repeats a kubectl command until its output contains want.
func (in *installation) awaitOutput(want string, args ...string) {
	in.t.Helper()
	await(in.t, func() error {
		out, err := in.tryKubectl("", args...)
		if !strings.Contains(out, want) {
			time.Sleep(time.Second)
			return fmt.Errorf("kubectl %v does not print %q: %s%v", args, want, out, err)
		}
		return nil
	})
}

// secret returns a value from a secret.
func (in *installation) secret(name, key string) string {
	return in.kubectl("get", "secret", name, "-o", fmt.Sprintf("go-template={{index .data %q | base64decode}}", key))
}

// evict asks for the eviction of a pod, as the drain of a machine does.
func (in *installation) evict(ordinal int) error {
	body := fmt.Sprintf(`{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": %q}}`, pod(ordinal))
	_, err := in.tryKubectl(body, "create", "-f", "-", "--raw",
		fmt.Sprintf("/api/v1/namespaces/%s/pods/%s/eviction", in.namespace, pod(ordinal)))
	return err
}

// clientOptions returns the options of a client that connects through the service, and never repeats a command.
func (in *installation) clientOptions() *redis.Options {
	return &redis.Options{
		Addr:       in.kubectl("get", "service", "troupe", "-o", "jsonpath={.spec.clusterIP}") + ":6379",
		Password:   in.secret("troupe-auth", "password"),
		MaxRetries: -1, ReadTimeout: 15 * time.Second,
	}
}

// writer writes pairs of keys through the service, and remembers which writes were acknowledged.
type writer struct {
	t      *testing.T
	client *redis.Client

	mu       sync.Mutex
	keys     []string
	failures []error // other than closed connections
}

// startWriter starts a writer, which runs until stop is called or the test ends.
func startWriter(t *testing.T, options *redis.Options) (w *writer, stop func()) {
	w = &writer{t: t, client: redis.NewClient(options)}
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := 0; ; i++ {
			select {
			case <-stopping:
				return
			case <-time.After(10 * time.Millisecond):
				w.write(i)
			}
		}
	}()
	stop = sync.OnceFunc(func() {
		close(stopping)
		<-stopped
	})
	t.Cleanup(func() {
		stop()
		_ = w.client.Close()
	})
	return w, stop
}

func (w *writer) write(i int) {
	a, b := fmt.Sprint("a", i), fmt.Sprint("b", i)
	err := w.client.MSet(w.t.Context(), a, i, b, i).Err()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case err == nil:
		w.keys = append(w.keys, a, b)
	case !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, net.ErrClosed):
		w.failures = append(w.failures, err)
	}
}

// take returns the keys of all acknowledged writes, and the failures since the last call.
func (w *writer) take() (keys []string, failures []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	failures, w.failures = w.failures, nil
	return slices.Clone(w.keys), failures
}

// check waits until a write succeeds, and fails the test if an acknowledged write is missing. It returns the failures
// since the last check.
func (w *writer) check(after string) []error {
	w.t.Helper()
	earlier, failures := w.take()
	await(w.t, func() error {
		keys, more := w.take()
		if failures = append(failures, more...); len(keys) == len(earlier) {
			return fmt.Errorf("after %s, no write succeeds: %v", after, failures[max(len(failures)-3, 0):])
		}
		return w.findAll(keys)
	})
	w.t.Logf("after %s, no key is missing, and %d writes have failed", after, len(failures))
	return failures
}

// findAll fails the test if a key is missing. It returns an error if it cannot tell.
func (w *writer) findAll(keys []string) error {
	w.t.Helper()
	n, err := w.client.Exists(w.t.Context(), keys...).Result()
	if err == nil && n != int64(len(keys)) {
		w.t.Fatalf("only %d of %d acknowledged keys exist", n, len(keys))
	}
	return err
}
