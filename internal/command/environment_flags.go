package command

import (
	"github.com/spf13/pflag"

	"coup/cluster/kubernetes"
)

// bindDiskHelper adds --disk-helper. The helper has nearly full root privileges, so the user must opt in.
func (a *app) bindDiskHelper(flags *pflag.FlagSet) {
	flags.BoolVar(&a.Containers.DiskHelper, "disk-helper", false,
		"enable power loss and disk faults in containers; runs a helper with almost full root privileges on the Docker host")
}

func (a *app) bindHosts(flags *pflag.FlagSet) {
	flags.StringSliceVar(&a.Machines.Names, "hosts", nil,
		"SSH destinations for --env hosts, one node on each of these `machines`: a,b,user@c")
}

// podFlags lists the flags of bindPods.
var podFlags = []string{"namespace", "pods", "context", "helper-image", "ptrace", "operator", "service"}

func (a *app) bindPods(flags *pflag.FlagSet) {
	a.bindPodAccess(flags)
	flags.StringVar(&a.Pods.Pods.Service, "service", "",
		"`name` of a Service that the client program may use as well, at urls.service of each request")
}

// bindPodAccess adds the flags that find pods and put helpers into them.
func (a *app) bindPodAccess(flags *pflag.FlagSet) {
	p := &a.Pods.Pods
	flags.StringVar(&p.Namespace, "namespace", "",
		"Kubernetes namespace of the pods; it needs the label "+kubernetes.OptInLabel+"="+kubernetes.OptInValue)
	flags.StringVar(&p.Labels, "pods", "", "use the running pods with these `labels` as the nodes, as in app=store")
	flags.StringVar(&p.Context, "context", "", "`name` of the kubeconfig's context (default: the current one)")
	flags.StringVar(&p.HelperImage, "helper-image", "",
		"`image` with coup at /coup, for the ephemeral containers in the pods (default: $"+kubernetes.ImageVariable+")")
	flags.BoolVar(&p.Ptrace, "ptrace", false,
		"give the ephemeral containers SYS_PTRACE, to pause and kill in pods without shareProcessNamespace")
	flags.StringVar(&p.Operator, "operator", "",
		"`namespace/labels` of the operator's pods, which the fault kill-operator may then kill")
}
