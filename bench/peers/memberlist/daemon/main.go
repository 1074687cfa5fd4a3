// One memberlist node that stands in for henged in bench/stability/run --memberlist.
//
// It takes the same flags and cluster key, and answers the control requests "events", "members" and
// "ring", so that the same code injects the faults and counts the results for both. memberlist has
// no hash ring, so the last two list Members(), from which an application would build one. That
// list does not reveal suspicions.
package main

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"log"
	"net"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/hashicorp/memberlist"
)

var (
	name    = flag.String("name", "", "the member's name")
	bind    = flag.String("bind", "", "the IP address and port to listen on")
	join    = flag.String("join", "", "the address of a seed")
	control = flag.String("control", "", "the path of the control socket")
	_       = flag.String("zone", "", "ignored")
	_       = flag.String("profile", "", "ignored")
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func serve(client net.Conn, list *memberlist.Memberlist, events *observer) {
	defer client.Close()
	var request struct{ Verb string }
	if json.NewDecoder(client).Decode(&request) != nil {
		return
	}
	replies := json.NewEncoder(client)
	switch request.Verb {
	case "events":
		for replies.Encode(<-events.queue) == nil {
		}
	case "ring", "members":
		var members []map[string]string
		for _, member := range list.Members() {
			members = append(members, map[string]string{"name": member.Name, "status": "ALIVE"})
		}
		_ = replies.Encode(map[string]any{"members": members})
	}
}

func main() {
	flag.Parse()
	address := must(netip.ParseAddrPort(*bind))
	events := newObserver()
	config := memberlist.DefaultLANConfig()
	config.Name = *name
	config.BindAddr = address.Addr().String()
	config.BindPort = int(address.Port())
	config.SecretKey = must(hex.DecodeString(os.Getenv("HENGE_KEY")))
	// A hundred processes share a few CPUs. These save CPU time without changing the protocol.
	config.EnableCompression = false
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	config.Events = events
	config.Alive = events
	list := must(memberlist.Create(config))
	events.list.Store(list)
	for *join != "" {
		if _, err := list.Join([]string{*join}); err == nil {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	listener := must(net.Listen("unix", *control))
	for {
		go serve(must(listener.Accept()), list, events)
	}
}
