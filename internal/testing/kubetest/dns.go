package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// serveDNS resolves the names of Services, and of the pods behind headless Services, in place of CoreDNS. api is the
// URL of a `kubectl proxy`. It serves only A records, and only over UDP.
func serveDNS(address, api string) error {
	socket, err := net.ListenPacket("udp", address)
	if err != nil {
		return err
	}
	defer socket.Close()
	for {
		packet := make([]byte, 1500)
		n, client, err := socket.ReadFrom(packet)
		if err != nil {
			return err
		}
		go func() {
			var m dnsmessage.Message
			if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
				return
			}
			response := respond(m, api)
			if packet, err := response.Pack(); err == nil {
				_, _ = socket.WriteTo(packet, client) // the client asks again
			}
		}()
	}
}

func respond(query dnsmessage.Message, api string) dnsmessage.Message {
	question := query.Questions[0]
	m := dnsmessage.Message{Questions: query.Questions,
		ID: query.ID, Response: true, Authoritative: true, RecursionAvailable: true}
	addresses, err := resolve(api, strings.ToLower(question.Name.String()))
	if err != nil {
		m.RCode = dnsmessage.RCodeServerFailure
	} else if len(addresses) == 0 {
		m.RCode = dnsmessage.RCodeNameError
	}
	for _, address := range addresses {
		if question.Type == dnsmessage.TypeA {
			m.Answers = append(m.Answers, dnsmessage.Resource{Body: &dnsmessage.AResource{A: address.As4()},
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: question.Class, TTL: 1}})
		}
	}
	return m
}

// resolve returns the addresses of [POD.]SERVICE.NAMESPACE.svc.cluster.local.
func resolve(api, name string) (addresses []netip.Addr, err error) {
	name, inCluster := strings.CutSuffix(name, ".svc.cluster.local.")
	labels := strings.Split(name, ".")
	if len(labels) == 2 {
		labels = []string{"", labels[0], labels[1]}
	}
	if !inCluster || len(labels) != 3 {
		return nil, nil
	}
	pod, service, namespace := labels[0], url.PathEscape(labels[1]), url.PathEscape(labels[2])
	if pod == "" {
		var found struct{ Spec struct{ ClusterIP string } }
		if err := get(api+"/api/v1/namespaces/"+namespace+"/services/"+service, &found); err != nil {
			return nil, err
		}
		if address, err := netip.ParseAddr(found.Spec.ClusterIP); err == nil {
			return []netip.Addr{address}, nil
		}
	}
	var found struct {
		Items []struct {
			Endpoints []struct {
				Addresses  []netip.Addr
				Hostname   string
				Conditions struct{ Ready bool }
			}
		}
	}
	err = get(api+"/apis/discovery.k8s.io/v1/namespaces/"+namespace+
		"/endpointslices?resourceVersion=0&labelSelector=kubernetes.io/service-name%3D"+service, &found)
	for _, slice := range found.Items {
		for _, e := range slice.Endpoints {
			if e.Conditions.Ready && (pod == "" || pod == e.Hostname) {
				addresses = append(addresses, e.Addresses...)
			}
		}
	}
	return addresses, err
}

// get decodes an API object. If there is no such object, it leaves into unchanged.
func get(url string, into any) error {
	response, err := (&http.Client{Timeout: 5 * time.Second}).Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return json.NewDecoder(response.Body).Decode(into)
	case http.StatusNotFound:
		return nil
	}
	return fmt.Errorf("%s: %s", url, response.Status)
}
