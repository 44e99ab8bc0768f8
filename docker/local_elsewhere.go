//go:build !linux

package docker

func checkMountPrivilege() error   { return errRemoteDaemon }
func cpuShares() int64             { return 0 }
func inContainer(int, string) bool { return false }
func supervisorOf(first int) int   { return first }
func killLocally(int, string) bool { return false }

func processDirs(int) []string { return nil }
