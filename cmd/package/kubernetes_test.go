//go:build linux

package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// The tests in this file install the chart and the image in a real Kubernetes; see sandbox/kubernetes.

// TestKubernetesPods removes pods in every way that Kubernetes has.
func TestKubernetesPods(t *testing.T) {
	in := newInstallation(t)
	in.addDataVolumes(3)
	in.install(3, "")
	w, _ := startWriter(t, in.clientOptions())
	w.check("the installation")

	in.replacePods(func() { in.kubectl("delete", "pod", pod(1), "--wait=false") }, 1)
	in.awaitSettled(3)
	w.check("a deletion")

	in.replacePods(func() {
		await(t, func() error { return in.evict(0) })
		if err := in.evict(2); err == nil || !strings.Contains(err.Error(), "disruption budget") {
			t.Fatalf("the second eviction was not refused: %v", err)
		}
	}, 0)
	in.awaitSettled(3)
	w.check("an eviction")

	in.replacePods(func() { in.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false") }, 0, 1, 2)
	in.awaitSettled(3)
	w.check("the deletion of all pods")

	in.upgrade(3, "image.tag="+nextTag)
	if failures := w.check("an upgrade"); len(failures) > 0 {
		t.Errorf("a rolling upgrade made writes fail: %v", failures)
	}
	in.helm(3, "rollback", "troupe")
	w.check("a rollback")
}

func TestKubernetesScaling(t *testing.T) {
	in := newInstallation(t)
	in.addDataVolumes(5)
	in.apply(`{apiVersion: v1, kind: ResourceQuota, metadata: {name: quota}, spec: {hard: {limits.memory: 6Gi}}}`)
	in.install(3, "config.proto-max-bulk-len=100000000")
	w, _ := startWriter(t, in.clientOptions())
	in.upgrade(5, "replicas=5")
	w.check("scaling up")
	in.helm(3, "rollback", "troupe")
	w.check("a rollback to fewer pods")
	in.upgrade(4, "replicas=4")
	w.check("scaling up onto an old volume")
	in.upgrade(3, "replicas=3")
	w.check("scaling down")

	output(t, "helm", "upgrade", "troupe", in.chart, "-n", in.namespace, "--reuse-values", "--set", "replicas=0")
	in.kubectl("wait", "pods", "--for=delete", "-l", "app.kubernetes.io/name=troupe", "--timeout=2m")
	in.expectRefusal("replicas=2", "set replicas=3 first")
	in.helm(3, "rollback", "troupe") // The job must succeed, although there is no cluster to ask.
	w.check("scaling to zero and back")
}

// TestKubernetesOutage adds pods while the first three cannot start. The new pods must wait for them.
func TestKubernetesOutage(t *testing.T) {
	in := newInstallation(t)
	volumes := in.addDataVolumes(6)
	in.install(3, "")
	w, _ := startWriter(t, in.clientOptions())
	w.check("the installation")
	var repairs []func()
	for _, dir := range volumes[:3] {
		repairs = append(repairs, in.breakVolume(dir))
	}
	in.replacePods(func() { in.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false") }, 0, 1, 2)
	output(t, "helm", "upgrade", "troupe", in.chart, "-n", in.namespace, "--reuse-values", "--set", "replicas=6")
	in.awaitOutput("found troupe-3, troupe-4, troupe-5, but a new cluster needs", "logs", pod(3))
	for _, repair := range repairs {
		repair()
	}
	in.awaitSettled(6)
	w.check("scaling up during an outage")
}

// TestKubernetesUpdateWaits starts an update while a pod is down. No other pod may stop until that is back.
func TestKubernetesUpdateWaits(t *testing.T) {
	in := newInstallation(t)
	volumes := in.addDataVolumes(3)
	in.install(3, "")
	w, _ := startWriter(t, in.clientOptions())
	repair := in.breakVolume(volumes[0])
	in.replacePods(func() { in.kubectl("delete", "pod", pod(0), "--grace-period=1", "--wait=false") }, 0)
	output(t, "helm", "upgrade", "troupe", in.chart, "-n", in.namespace, "--reuse-values",
		"--set", "image.tag="+nextTag)
	in.awaitOutput("Terminating", "get", "pod", pod(2))
	time.Sleep(20 * time.Second) // The pod would have stopped by now if it did not wait.
	in.awaitOutput("Terminating", "get", "pod", pod(2))
	if _, err := in.tryKubectl("", "exec", pod(2), "--", "troupe", "cluster", "status"); err != nil {
		t.Errorf("the terminating pod does not serve: %v", err)
	}
	w.check("the start of the update")
	repair()
	in.awaitSettled(3)
	w.check("the update")
}

// TestKubernetesSinglePod verifies that a cluster that can never spare a pod is updated, with a warning.
func TestKubernetesSinglePod(t *testing.T) {
	in := newInstallation(t)
	in.addDataVolumes(1)
	in.install(1, "")
	w, _ := startWriter(t, in.clientOptions())
	w.check("the installation")
	in.upgrade(1, "image.tag="+nextTag)
	w.check("an upgrade")
	in.awaitOutput("FailedPreStopHook", "events", "--types=Warning")
	notes := output(t, "helm", "get", "notes", "troupe", "-n", in.namespace)
	if !strings.Contains(notes, "cannot spare") {
		t.Errorf("the notes have no warning:\n%s", notes)
	}
}

// TestKubernetesClientTLS also checks what a node learns from its pod.
func TestKubernetesClientTLS(t *testing.T) {
	in := newInstallation(t)
	in.addDataVolumes(4)
	in.install(4, "clientTLS.enabled=true,networkPolicy.enabled=true,metrics.dashboard.enabled=true")
	options := in.clientOptions()
	plain := redis.NewClient(in.clientOptions())
	defer plain.Close()
	if plain.Ping(t.Context()).Err() == nil {
		t.Error("a client without TLS was served")
	}
	options.TLSConfig = &tls.Config{ServerName: "troupe." + in.namespace, RootCAs: x509.NewCertPool()}
	options.TLSConfig.RootCAs.AppendCertsFromPEM([]byte(in.secret("troupe-client-tls", "ca.crt")))
	w, _ := startWriter(t, options)
	in.expectRefusal("replicas=3,clientTLS.enabled=false", "separate upgrades")
	in.expectRefusal("replicas=3,persistence.size=16Gi", "persistence cannot be changed")
	in.expectRefusal("ports.gossip=7000", "ports.gossip cannot be changed")
	in.kubectl("delete", "statefulset", "troupe", "--cascade=orphan") // as documented for larger volumes
	in.upgrade(4, "persistence.size=16Gi")
	in.upgrade(3, "replicas=3")
	w.check("scaling down")

	limit, _ := strconv.Atoi(w.client.ConfigGet(t.Context(), "maxmemory").Val()["maxmemory"])
	if limit < 1<<29 || limit > 1<<30*7/10 {
		t.Errorf("maxmemory is %d in a pod with 1 GiB", limit)
	}
	if st, err := in.status(); err != nil || st.Nodes[0].Zone != "east" {
		t.Errorf("the nodes are %+v (%v), and the pod's labels %s", st.Nodes, err,
			in.kubectl("get", "pod", pod(0), "-o", "jsonpath={.metadata.labels}"))
	}
}

// TestKubernetesEphemeral verifies that replication alone carries the keys through the replacement of all pods.
func TestKubernetesEphemeral(t *testing.T) {
	in := newInstallation(t)
	in.install(3, "persistence.enabled=false")
	w, _ := startWriter(t, in.clientOptions())
	w.check("the installation")
	in.upgrade(3, "image.tag="+nextTag)
	w.check("an upgrade")
	in.expectRefusal("replicas=1", "only in the memory of troupe-0")
	in.upgrade(1, "replicas=1,forceShrink=true")
	w.check("scaling down to one pod")

	in.kubectl("patch", "secret", "troupe-tls", "-p", `{"stringData":{"ca.crt":"rotated"}}`)
	output(t, "helm", "rollback", "troupe", "1", "-n", in.namespace)
	if got := in.secret("troupe-tls", "ca.crt"); got != "rotated" {
		t.Error("a rollback has replaced a secret")
	}
}

// TestKubernetesFullPods fills small pods with values that live on the Go heap. The clients must get OOM errors, and no
// pod may be killed, neither then nor when it loads its data again.
func TestKubernetesFullPods(t *testing.T) {
	in := newInstallation(t)
	in.addDataVolumes(3)
	in.addVolume("backup")
	in.apply(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup},
		spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}`)
	in.install(3, "resources.limits.memory=400Mi,backup.existingClaim=backup,backup.url=/backup/full")
	options := in.clientOptions()
	options.ReadTimeout = waitTimeout
	client, value := redis.NewClient(options), make([]byte, 8000)
	defer client.Close()
	keys := 0
	await(t, func() error {
		for ; ; keys++ {
			_, _ = rand.Read(value) // It never fails.
			if err := client.Set(t.Context(), strconv.Itoa(keys), value, 0).Err(); redis.IsOOMError(err) {
				return nil
			} else if err != nil {
				return err
			}
		}
	})
	expectNoKill := func(after string) {
		await(t, func() error {
			if n, err := client.DBSize(t.Context()).Result(); n < int64(keys) {
				return fmt.Errorf("after %s, the cluster has %d of %d keys (%v)", after, n, keys, err)
			}
			return nil
		})
		if pods := in.kubectl("get", "pods", "-o", "json"); strings.Contains(pods, "OOMKilled") {
			t.Fatalf("a pod was killed after %s", after)
		}
	}
	expectNoKill("filling")
	in.replacePods(func() { in.kubectl("delete", "pod", pod(2), "--wait=false") }, 2)
	in.kubectl("wait", "pod", pod(2), "--for=condition=Ready", "--timeout=2m")
	expectNoKill("the restart of a pod")
	in.replacePods(func() { in.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false") }, 0, 1, 2)
	expectNoKill("the restart of all pods")
	time.Sleep(20 * time.Second) // The nodes move shards and replicas in this time.
	expectNoKill("re-replication")
}

// TestKubernetesRestore loses all pods and their volumes, and restores a new installation from the backup.
func TestKubernetesRestore(t *testing.T) {
	const values = "backup.existingClaim=backup,backup.url=/backup/shop"
	in := newInstallation(t)
	in.addDataVolumes(3)
	in.addVolume("backup")
	in.apply(`{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: backup},
		spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}}`)
	in.install(3, values)
	w, stop := startWriter(t, in.clientOptions())
	w.check("the installation")
	stop()
	keys, _ := w.take()
	check(t, w.client.Set(t.Context(), "last", 1, 0).Err())
	await(t, func() error { // Only a point with all writes has as many keys as the cluster.
		out, err := in.troupe("backup", "verify", "/backup/shop")
		if want := fmt.Sprintf("which has %d keys", w.client.DBSize(t.Context()).Val()); err == nil &&
			!strings.Contains(strings.ReplaceAll(out, ",", ""), want) {
			err = errors.New(out)
		}
		return err
	})

	in.kubectl("delete", "statefulset", "troupe", "--cascade=orphan")
	in.kubectl("delete", "pods", "--all", "--grace-period=1")
	output(t, "helm", "uninstall", "troupe", "-n", in.namespace)
	in.kubectl("delete", "pvc", "-l", "app.kubernetes.io/name=troupe")
	in.addDataVolumes(3)
	in.install(3, values)
	_, err := in.troupe("restore", "/backup/shop")
	check(t, err)
	w.client = redis.NewClient(in.clientOptions()) // The service has a new address.
	await(t, func() error { return w.findAll(append(keys, "last")) })
}
