package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"coup/systems"
)

// kubernetesVersion is the version of the cluster.
const kubernetesVersion = "v1.34.2"

// etcd stores the cluster's state, and is also one of the systems under test.
var etcd = systems.Source{Name: "etcd", Version: "v3.7.4", Package: "go.etcd.io/etcd/server/v3"}

// stagedModules are the modules that the go.mod of Kubernetes replaces with its own directories. A dependent module
// does not inherit those replacements, and must name the published versions.
const stagedModules = `api apiextensions-apiserver apimachinery apiserver cli-runtime client-go cloud-provider
	cluster-bootstrap code-generator component-base component-helpers controller-manager cri-api cri-client
	csi-translation-lib dynamic-resource-allocation endpointslice externaljwt kms kube-aggregator
	kube-controller-manager kube-proxy kube-scheduler kubectl kubelet metrics mount-utils pod-security-admission
	sample-apiserver`

// clusterPrograms returns the Go programs that node.sh starts.
func clusterPrograms() []systems.Source {
	module := "module built\n\ngo 1.24.0\n\nrequire k8s.io/kubernetes " + kubernetesVersion + "\n"
	for name := range strings.FieldsSeq(stagedModules) {
		module += fmt.Sprintf("replace k8s.io/%s => k8s.io/%[1]s v0%s\n", name, kubernetesVersion[len("v1"):])
	}
	all := []systems.Source{etcd}
	for name := range strings.FieldsSeq("kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl") {
		all = append(all, systems.Source{Name: name, Version: kubernetesVersion, Module: module,
			Package: "k8s.io/kubernetes/cmd/" + name})
	}
	return all
}

// build returns the path of a program in the user's cache, and compiles it if it is not there.
func build(ctx context.Context, s systems.Source) (string, error) {
	announced := false
	return s.Build(systems.WithProgress(ctx, func(text string) {
		if !announced {
			announced = true
			log.Print(text)
		}
	}), "")
}

// buildPause returns the path of the program that holds a pod's namespaces.
func buildPause(ctx context.Context) (string, error) {
	return systems.Cached(filepath.Join("pause@"+kubernetesVersion, "pause"), func(dir string) (string, error) {
		source, err := moduleDir(ctx, "k8s.io/kubernetes@"+kubernetesVersion)
		if err != nil {
			return "", err
		}
		_, err = output(exec.CommandContext(ctx, "gcc", "-static", "-o", filepath.Join(dir, "pause"),
			filepath.Join(source, "build", "pause", "linux", "pause.c")))
		return "pause", err
	})
}

// moduleDir returns the directory with the source of a Go module, which is given as PATH@VERSION.
func moduleDir(ctx context.Context, module string) (string, error) {
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", module)
	download.Dir = os.TempDir() // outside coup's module, whose go.sum must not change
	text, err := output(download)
	if err != nil {
		return "", err
	}
	var found struct{ Dir string }
	err = json.Unmarshal([]byte(text), &found)
	return found.Dir, err
}

// output runs a command and returns its standard output. An error includes all of its output.
func output(c *exec.Cmd) (string, error) {
	var problems strings.Builder
	c.Stderr = &problems
	text, err := c.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s%s", c, err, text, &problems)
	}
	return string(text), err
}
