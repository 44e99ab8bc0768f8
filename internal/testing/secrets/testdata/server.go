// Command server logs every secret that it knows, and keeps one in its data.
package main

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"log"
	"net"
	"os"
	"strings"
)

func main() {
	data, login := os.Args[1], os.Args[2]
	if !strings.HasSuffix(login, "-in-a-flag") { // the results have a copy of this program
		log.Fatal("wrong login")
	}
	dotenv, err := os.ReadFile(".env")
	check(err)
	token := []byte(cmp.Or(os.Getenv("STORE_PASSWORD"), os.Getenv("LICENSE_TOKEN"))) // a container has only the second
	fmt.Printf("settings: %q %s %s %s\n", os.Environ(), login, dotenv, base64.StdEncoding.EncodeToString(token))
	check(os.WriteFile(data+"/server.log", fmt.Appendf(nil, "the token is %s\n", token), 0o644))
	check(os.WriteFile(data+"/users", token, 0o644))
	listener, err := net.Listen("tcp", ":5000")
	check(err)
	for {
		connection, err := listener.Accept()
		check(err)
		connection.Close()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
