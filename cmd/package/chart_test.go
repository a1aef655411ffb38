//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"sigs.k8s.io/yaml"
)

// object holds the fields of a Kubernetes object that the test needs in order to run its pods.
type object struct {
	Kind     string
	Metadata struct{ Name string }
	Data     map[string][]byte
	Spec     struct {
		Replicas int
		Template struct{ Spec podSpec }
	}
}

type podSpec struct {
	Containers []struct {
		Image string
		Args  []string
		Env   []struct {
			Name      string
			ValueFrom struct {
				FieldRef     struct{ FieldPath string }
				SecretKeyRef struct{ Name, Key string }
			}
		}
		Ports     []struct{ Name string }
		Lifecycle struct {
			PreStop struct{ Exec struct{ Command []string } }
		}
		ReadinessProbe struct {
			HTTPGet struct {
				Path string
				Port int
			}
		}
		VolumeMounts []struct{ Name, MountPath string }
	}
	Volumes []struct {
		Name   string
		Secret struct{ SecretName string }
	}
}

var validPortName = regexp.MustCompile(`^[a-z0-9-]{1,15}$`)

// kubernetes is a fake cluster that runs the chart's pods as local processes. As in a real cluster, each new pod gets a
// new IP address; here the addresses are on the loopback interface.
type kubernetes struct {
	t                    *testing.T
	values, port, claims string
	secrets              map[string]map[string][]byte
	statefulSet          object
	pods                 []*process
	network, addresses   int

	mu  sync.Mutex
	ips []string // indexed by pod
}

// upgrade simulates helm upgrade --install and the StatefulSet controller, except that it does not replace pods.
func (k *kubernetes) upgrade(replicas int) {
	text := output(k.t, "helm", "template", "troupe", "chart",
		fmt.Sprint("--is-upgrade=", len(k.pods) > 0), fmt.Sprint("--set=replicas=", replicas), "--set", k.values)
	for document := range strings.SplitSeq(text, "\n---\n") {
		var o object
		check(k.t, yaml.Unmarshal([]byte(document), &o))
		switch {
		case o.Kind == "Secret" && k.secrets[o.Metadata.Name] == nil: // the chart reuses existing secrets
			k.secrets[o.Metadata.Name] = o.Data
		case o.Kind == "StatefulSet":
			k.statefulSet = o
		case o.Kind == "Job":
			k.run(&o.Spec.Template.Spec, o.Metadata.Name, "").wait(k.t)
		}
	}
	kept := min(len(k.pods), k.statefulSet.Spec.Replicas)
	for _, p := range k.pods[kept:] {
		check(k.t, p.Process.Signal(syscall.SIGTERM))
	}
	for _, p := range k.pods[kept:] {
		p.wait(k.t)
	}
	k.mu.Lock()
	k.pods, k.ips = k.pods[:kept], k.ips[:kept]
	var added []int
	for i := kept; i < k.statefulSet.Spec.Replicas; i++ {
		k.pods, k.ips, added = append(k.pods, nil), append(k.ips, ""), append(added, i)
	}
	k.mu.Unlock()
	k.create(added...)
}

// create starts the pods with the given ordinals and waits until all are ready.
func (k *kubernetes) create(pods ...int) {
	k.mu.Lock()
	for _, i := range pods {
		k.addresses++
		k.ips[i] = fmt.Sprintf("127.77.%d.%d", k.network, k.addresses)
	}
	k.mu.Unlock()
	spec := &k.statefulSet.Spec.Template.Spec
	for _, i := range pods {
		k.pods[i] = k.run(spec, fmt.Sprint(k.statefulSet.Metadata.Name, "-", i), k.ips[i])
	}
	probe := spec.Containers[0].ReadinessProbe.HTTPGet
	for _, i := range pods {
		await(k.t, func() error {
			select {
			case <-k.pods[i].done:
				k.t.Fatalf("pod %d exited", i)
			default:
			}
			r, err := http.Get(fmt.Sprintf("http://%s:%d%s", k.ips[i], probe.Port, probe.Path))
			if err == nil && r.Body.Close() == nil && r.StatusCode != http.StatusOK {
				err = fmt.Errorf("pod %d: %s", i, r.Status)
			}
			return err
		})
	}
}

// runPreStopHook runs the hook of pod i, which must succeed.
func (k *kubernetes) runPreStopHook(i int) {
	command := k.statefulSet.Spec.Template.Spec.Containers[0].Lifecycle.PreStop.Exec.Command
	if len(command) == 0 || command[0] != "troupe" {
		k.t.Fatalf("the preStop hook is %q", command)
	}
	cmd := exec.Command(built.binary, command[1:]...)
	// The pods share one loopback interface, so the hook needs the pod's address.
	cmd.Env = append(slices.Clone(imageEnv),
		"TROUPE_HOST="+k.ips[i], "TROUPE_PASS="+string(k.secrets["troupe-auth"]["password"]))
	start(k.t, cmd).wait(k.t)
}

// run starts a pod's command with the pod's environment. Local directories replace volumes, and IP addresses replace
// service names.
func (k *kubernetes) run(spec *podSpec, name, ip string) *process {
	c, cmd := &spec.Containers[0], exec.Command(built.binary)
	if c.Image != "troupe:"+built.version {
		k.t.Errorf("the chart uses the image %s, but the version is %s", c.Image, built.version)
	}
	for _, port := range c.Ports {
		if !validPortName.MatchString(port.Name) {
			k.t.Errorf("Kubernetes rejects the port name %q", port.Name)
		}
	}
	cmd.Dir, cmd.Env = k.t.TempDir(), slices.Clone(imageEnv)
	replace := []string{"--host=troupe", "--host=" + k.ips[len(k.ips)-1]}
	for _, e := range c.Env {
		secret := e.ValueFrom.SecretKeyRef
		value := map[string]string{
			"metadata.name": name, "status.podIP": ip, "": string(k.secrets[secret.Name][secret.Key]),
		}[e.ValueFrom.FieldRef.FieldPath]
		cmd.Env, replace = append(cmd.Env, e.Name+"="+value), append(replace, "$("+e.Name+")", value)
	}
	for _, m := range c.VolumeMounts {
		dir := filepath.Join(k.claims, m.Name+"-"+name)
		for _, v := range spec.Volumes {
			if v.Name == m.Name {
				dir = k.t.TempDir()
				for file, content := range k.secrets[v.Secret.SecretName] {
					check(k.t, os.WriteFile(filepath.Join(dir, file), content, 0o644))
				}
			}
		}
		replace = append(replace, "="+m.MountPath, "="+dir)
	}
	for _, arg := range c.Args {
		if port, ok := strings.CutPrefix(arg, "--join=troupe-nodes"); ok {
			arg = "--join=" + strings.Join(k.ips, port+",") + port
		}
		cmd.Args = append(cmd.Args, strings.NewReplacer(replace...).Replace(arg))
	}
	return start(k.t, cmd)
}

// client returns a client that connects to a random pod, like a Kubernetes service.
func (k *kubernetes) client() *redis.Client {
	c := redis.NewClient(&redis.Options{Password: string(k.secrets["troupe-auth"]["password"]),
		ReadTimeout: waitTimeout,
		Dialer: func(context.Context, string, string) (net.Conn, error) {
			k.mu.Lock()
			defer k.mu.Unlock()
			return net.Dial("tcp", net.JoinHostPort(k.ips[rand.IntN(len(k.ips))], k.port))
		}})
	k.t.Cleanup(func() { _ = c.Close() })
	return c
}

// awaitBalanced waits until the cluster has one node per pod and the shards are evenly spread.
func (k *kubernetes) awaitBalanced(client *redis.Client) {
	k.t.Helper()
	await(k.t, func() error {
		var st struct {
			Nodes   []struct{ Shards int }
			Planned []struct {
				SplitAt int `json:"split_at"`
			}
			Moves []struct{}
		}
		text, err := client.Do(k.t.Context(), "TROUPE", "STATUS").Text()
		err = errors.Join(err, json.Unmarshal([]byte(text), &st))
		// Planned moves come before splits, which may be delayed for minutes.
		moving := len(st.Moves) > 0 || len(st.Planned) > 0 && st.Planned[0].SplitAt == 0
		for _, n := range st.Nodes {
			if len(st.Nodes) != len(k.pods) || n.Shards == 0 || moving {
				return fmt.Errorf("%d pods, but the nodes are %+v", len(k.pods), st.Nodes)
			}
		}
		return err
	})
}

// TestChart checks that the pods form a cluster, and that no acknowledged write is lost during a rolling restart, a
// scale-up or a scale-down.
func TestChart(t *testing.T) {
	requireTools(t, "helm")
	output(t, "helm", "lint", "--strict", "chart",
		"--set", "metrics.serviceMonitor.enabled=true,persistence.storageClass=fast")
	for network, persistent := range []bool{true, false} {
		t.Run(fmt.Sprint("persistent-", persistent), func(t *testing.T) {
			t.Parallel()
			ports := freePorts(t, 6)
			k := &kubernetes{t: t, port: ports[0], claims: t.TempDir(), network: network,
				secrets: map[string]map[string][]byte{},
				values:  fmt.Sprint("bind=$(POD_IP),config.maxmemory=1gb,persistence.enabled=", persistent)}
			for i, name := range []string{"redis", "clusterMode", "console", "gossip", "actor", "peer"} {
				k.values += fmt.Sprintf(",ports.%s=%s", name, ports[i])
			}
			k.upgrade(3)
			client := k.client()
			written := startWriter(t, client)
			k.awaitBalanced(client)
			for i, p := range slices.Backward(k.pods) {
				k.runPreStopHook(i)
				p.stop(t)
				k.create(i)
			}
			for _, replicas := range []int{4, 2, 3} {
				k.upgrade(replicas)
				k.awaitBalanced(client)
			}
			keys := written()
			if persistent { // kill all pods and restart them at new addresses
				for _, p := range k.pods {
					check(t, p.Process.Kill())
					<-p.done
				}
				k.create(0, 1, 2)
			}
			await(t, func() error {
				n, err := client.Exists(t.Context(), keys...).Result()
				if err == nil && n != int64(len(keys)) {
					t.Fatalf("only %d of %d keys exist", n, len(keys))
				}
				return err
			})
			t.Logf("all %d keys exist", len(keys))
		})
	}
}

func TestChartConfiguresBackups(t *testing.T) {
	requireTools(t, "helm")
	for values, wanted := range map[string][]string{
		"backup.url=s3://b/shop,backup.s3.region=eu-west-1,backup.s3.existingSecret=keys,backup.s3.caSecret=ca": {
			`"--backup-url=s3://b/shop"`, `AWS_REGION, value: "eu-west-1"`, `secretRef: {name: "keys"}`,
			"value: /secrets/s3/ca.crt", "mountPath: /secrets/s3,", `secretName: "ca"`,
		},
		"backup.url=s3://b,serviceAccountName=role":        {`serviceAccountName: "role"`},
		"backup.url=/backup/shop,backup.existingClaim=nfs": {"mountPath: /backup}", `claimName: "nfs"`},
	} {
		text := output(t, "helm", "template", "troupe", "chart", "--set", values)
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("with %s, the chart lacks %s", values, want)
			}
		}
	}
	if exec.Command("helm", "template", "troupe", "chart", "--set", "backup.url=/data/backup").Run() == nil {
		t.Error("the chart accepts a backup directory that the pods do not share")
	}
}

// startWriter writes keys until stop is called. stop returns the keys whose writes were acknowledged.
func startWriter(t *testing.T, client *redis.Client) (stop func() []string) {
	var keys []string
	var stopped atomic.Bool
	var writer sync.WaitGroup
	writer.Go(func() {
		for i := 0; !stopped.Load() && t.Context().Err() == nil; i++ {
			if a, b := fmt.Sprint("a", i), fmt.Sprint("b", i); client.MSet(t.Context(), a, i, b, i).Err() == nil {
				keys = append(keys, a, b)
			}
			time.Sleep(2 * time.Millisecond)
		}
	})
	return func() []string {
		stopped.Store(true)
		writer.Wait()
		return keys
	}
}
