package helper

import (
	"context"
	"io"
	"net"
	"net/netip"
	"os"
	"os/signal"
	"syscall"

	"coup/cluster/relay"
)

// controlSocket returns the address at which the server takes calls. It is in a file system that only the server's
// container has, and that is writable even if its root is not. Only root can write there, so a server that has no
// privileges to protect uses an abstract socket instead.
func controlSocket() string {
	if os.Getenv(NoRootVariable) != "" {
		return "@" + os.Getenv(NameVariable) + "-control"
	}
	return "/dev/coup.sock"
}

// Main runs a role. SIGTERM does not end a server or a guard, because they must outlive the containers that they watch.
func Main(ctx context.Context, role string) error {
	ctx = context.WithoutCancel(ctx)
	terminating := make(chan os.Signal, 1)
	signal.Notify(terminating, syscall.SIGTERM)
	guardSocket := "@" + os.Getenv(NameVariable) // an abstract socket, which the whole pod shares
	switch role {
	case Guard:
		return guard(ctx, guardSocket, inContainer(os.Getenv(ContainerVariable)))
	case Relay:
		address, err := netip.ParseAddr(os.Getenv(AddressVariable))
		if err != nil {
			return err
		}
		return relay.Serve(ctx, forwardToServer, address)
	}
	s := &server{controlSocket: controlSocket(), guardSocket: guardSocket, lease: Lease, container: inContainer,
		api: net.JoinHostPort(os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT"))}
	return s.run(ctx, os.Getenv(NoNetworkVariable) == "", terminating)
}

func forwardToServer(near net.Conn) {
	defer near.Close()
	far, err := net.Dial("unix", controlSocket())
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(far, near)
		_ = far.Close()
	}()
	_, _ = io.Copy(near, far)
}
