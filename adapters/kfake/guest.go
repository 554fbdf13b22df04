package main

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
)

// The guest logs in on the SASL port, but needs the topics and ACLs of the main cluster. This listener forwards the
// guest's connections to that cluster, which checks the password itself. It leaves all other connections unchanged.
type guestListener struct {
	net.Listener
	main string
}

func (l guestListener) Accept() (net.Conn, error) {
	connection, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &guestConn{Conn: connection, main: l.main}, nil
}

type guestConn struct {
	net.Conn
	main     string
	received []byte
}

// A login is within the first bytes of a connection.
const loginBytes = 1024

func (c *guestConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	if len(c.received) < loginBytes {
		c.received = append(c.received, buffer[:n]...)
		if token := bytes.Index(c.received, []byte("\x00guest\x00")); token >= 0 {
			c.forward(token)
			return 0, io.EOF
		}
	}
	return n, err
}

// Replays the connection to the main cluster, and relays it until one side closes. `token` is the PLAIN token's offset.
func (c *guestConn) forward(token int) {
	cluster, err := net.Dial("tcp", c.main)
	if err != nil {
		return
	}
	go func() {
		io.Copy(cluster, io.MultiReader(bytes.NewReader(c.received), c.Conn))
		cluster.Close()
	}()
	// The client already has the responses to the requests before the token.
	next := func(frame int) int { return frame + 4 + int(binary.BigEndian.Uint32(c.received[frame:])) }
	for end := next(0); end <= token; end = next(end) {
		var size uint32
		binary.Read(cluster, binary.BigEndian, &size)
		io.CopyN(io.Discard, cluster, int64(size))
	}
	io.Copy(c.Conn, cluster)
}
