//go:build linux

package main

import (
	"os/exec"
	"strings"
	"testing"
)

// The tests in this file only render the chart. Those in kubernetes_test.go install it.

func TestChartLint(t *testing.T) {
	requireTools(t, "helm")
	output(t, "helm", "lint", "--strict", "chart",
		"--set", "metrics.serviceMonitor.enabled=true,persistence.storageClass=fast")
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
