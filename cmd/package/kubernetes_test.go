//go:build linux

package main

import (
	"errors"
	"fmt"
	"strings"
	"testing"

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
	in.install(3, "")
	w, _ := startWriter(t, in.clientOptions())
	in.upgrade(5, "replicas=5")
	w.check("scaling up")
	in.upgrade(3, "replicas=3")
	w.check("scaling down")
	in.upgrade(4, "replicas=4")
	w.check("scaling up onto an old volume")
}

// TestKubernetesEphemeral verifies that replication alone carries the keys through the replacement of all pods.
func TestKubernetesEphemeral(t *testing.T) {
	in := newInstallation(t)
	in.install(3, "persistence.enabled=false")
	w, _ := startWriter(t, in.clientOptions())
	w.check("the installation")
	in.upgrade(3, "image.tag="+nextTag)
	w.check("an upgrade")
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
