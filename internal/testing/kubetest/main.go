// Command kubetest runs a real Kubernetes cluster of one node, in namespaces of its own and without access to any
// network. Its tests are the acceptance tests of coup on Kubernetes, which `make kubernetes-tests` runs. To work with
// the cluster by hand, run these as root:
//
//	kubetest up DIR                          runs the cluster until it is interrupted
//	kubetest load DIR IMAGE FILE[=PATH]...   creates an image from files; the first is the entry point
//	DIR/admin kubectl get nodes              runs a command on the node's network, as the administrator
//	DIR/user coup run ...                    runs a command as "user", on a network that reaches no pod
//
// It needs containerd, runc, gcc and the Debian packages containernetworking-plugins, iproute2, nftables and openssl.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

func main() {
	log.SetFlags(0)
	if err := execute(os.Args[1:]); err != nil {
		log.Fatal("kubetest: ", err)
	}
}

func execute(arguments []string) error {
	switch n := len(arguments); {
	case n == 2 && arguments[0] == "up":
		ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
		defer stop()
		c, err := startCluster(ctx, arguments[1])
		if err != nil {
			return err
		}
		log.Printf("the cluster is ready: try %s kubectl get nodes", c.path("admin"))
		<-ctx.Done()
		return c.stop()
	case n > 3 && arguments[0] == "load":
		i := image{name: arguments[2]}
		for _, file := range arguments[3:] {
			source, path, named := strings.Cut(file, "=")
			if !named {
				path = "/" + filepath.Base(source)
			}
			i.files = append(i.files, imageFile{path: path, source: source})
		}
		i.entryPoint = i.files[0].path
		return cluster{dir: arguments[1]}.load(i)
	case n == 3 && arguments[0] == "dns": // for node.sh
		return serveDNS(arguments[1], arguments[2])
	}
	return errors.New("use `up DIR` or `load DIR IMAGE FILE[=PATH]...`")
}
