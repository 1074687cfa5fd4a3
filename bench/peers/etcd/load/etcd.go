// etcd's native gRPC API, through the generated stubs, which cost less than clientv3 on top of them.
package main

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc"
)

type etcdConnection struct{ kvClient }

func dialGRPC(address string) *grpc.ClientConn {
	conn, err := grpc.Dial(address, grpc.WithInsecure(), grpc.WithBlock(),
		grpc.WithTimeout(30*time.Second))
	check(err)
	return conn
}

// etcdLeader waits for an election. Writing to the leader saves etcd a forwarding hop.
func etcdLeader(addresses []string) string {
	for attempt := 0; attempt < 300; attempt++ {
		address := addresses[attempt%len(addresses)]
		conn := dialGRPC(address)
		status, err := newMaintenanceClient(conn).Status(context.Background(), &statusRequest{})
		conn.Close()
		if err == nil && status.Leader == status.Header.MemberId {
			return address
		}
		time.Sleep(50 * time.Millisecond)
	}
	check(errors.New("no leader was elected"))
	return ""
}

func dialEtcd(address string) connection {
	return etcdConnection{newKVClient(dialGRPC(address))}
}

func (c etcdConnection) put(key, value []byte) error {
	_, err := c.Put(context.Background(), &putRequest{Key: key, Value: value})
	return err
}
