// Package kubernetes decodes the manifests in deploy as the API server does with strict validation. It is a separate
// module because the Kubernetes types are a large dependency.
package kubernetes

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	rbac "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
)

// Catches a field that is misspelled, of the wrong type or in the wrong place: Kubernetes would ignore it, or refuse
// the file.
func TestManifests(t *testing.T) {
	files, err := filepath.Glob("../../../../deploy/kubernetes/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("no manifests: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, document := range bytes.Split(text, []byte("\n---\n")) {
			if err := decode(document); err != nil {
				t.Errorf("%s: %v", file, err)
			}
		}
	}
	for mistake, text := range map[string]string{
		"a field that does not exist": "apiVersion: batch/v1\nkind: Job\nspec:\n  completion: 8\n",
		"a version that has no jobs":  "apiVersion: v1\nkind: Job\n",
	} {
		if decode([]byte(text)) == nil {
			t.Errorf("%s was accepted", mistake)
		}
	}
}

func decode(document []byte) error {
	scheme := runtime.NewScheme()
	if err := errors.Join(batch.AddToScheme(scheme), core.AddToScheme(scheme), rbac.AddToScheme(scheme),
		networking.AddToScheme(scheme)); err != nil {
		return err
	}
	_, _, err := serializer.NewCodecFactory(scheme, serializer.EnableStrict).UniversalDeserializer().Decode(document, nil,
		nil)
	return err
}
