//go:build linux

package main

import (
	"strings"
	"testing"
)

// The tests in this file only render the chart. Those in kubernetes_test.go install it.

func TestChartLint(t *testing.T) {
	requireTools(t, "helm")
	output(t, "helm", "lint", "--strict", "chart",
		"--set", "metrics.serviceMonitor.enabled=true,metrics.rules.enabled=true,metrics.dashboard.enabled=true",
		"--set", "persistence.storageClass=fast,clientTLS.enabled=true,networkPolicy.enabled=true")
}

func TestChartRefusesBadValues(t *testing.T) {
	requireTools(t, "helm")
	for values, want := range map[string]string{
		"replica=5": "replica", "replicas=-1": "replicas", "replicationFactor=6": "replicationFactor",
		"persistence.size=8": "size", "clientTLS.enable=true": "enable", "ports.console=6379": "must all differ",
		"config.tls-port=6380": "the chart sets it", "backup.url=/data/backup": "backup.existingClaim",
	} {
		_, err := run("", "helm", "template", "troupe", "chart", "--set", values)
		if err == nil || !strings.Contains(strings.ReplaceAll(err.Error(), values, ""), want) {
			t.Errorf("%s: got %v, want an error with %q", values, err, want)
		}
	}
}

func TestChartFormatsSettings(t *testing.T) {
	requireTools(t, "helm")
	text, err := run("config: {proto-max-bulk-len: 100000000, appendonly: yes, maxmemory: 2gb}",
		"helm", "template", "troupe", "chart", "--values", "-")
	check(t, err)
	for _, want := range []string{`"--proto-max-bulk-len=100000000"`, `"--appendonly=yes"`, `"--maxmemory=2gb"`} {
		if !strings.Contains(text, want) {
			t.Errorf("the chart lacks %s", want)
		}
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
}

// Kubernetes refuses a request above the limit, and uses the limit if there is no request.
func TestChartMemoryRequestFollowsLimit(t *testing.T) {
	requireTools(t, "helm")
	text := output(t, "helm", "template", "troupe", "chart", "--set", "resources.limits.memory=256Mi")
	if want := `{"limits":{"memory":"256Mi"},"requests":{"cpu":"250m"}}`; !strings.Contains(text, want) {
		t.Errorf("the chart lacks %s", want)
	}
}
