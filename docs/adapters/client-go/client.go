package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

var errRefused = errors.New("the broker lacks ListGroups version 0")

// Your client goes here.
func listGroups(bootstrap string, timeout time.Duration) (groups []string, err error) {
	socket, err := net.DialTimeout("tcp", strings.Split(bootstrap, ",")[0], timeout)
	if err != nil {
		return nil, err
	}
	defer socket.Close()
	err = socket.SetDeadline(time.Now().Add(timeout))
	read := func(into any) {
		if err == nil {
			err = binary.Read(socket, binary.BigEndian, into)
		}
	}
	// At version 0, both responses have an error code and then an array.
	call := func(key byte, element func()) {
		var head struct {
			Size, Correlation int32
			Code              int16
			Count             int32
		}
		_, err = socket.Write([]byte{0, 0, 0, 10, 0, key, 0, 0, 0, 0, 0, key, 255, 255})
		if read(&head); head.Code != 0 {
			err = fmt.Errorf("the broker returned error %d", head.Code)
		}
		for ; head.Count > 0 && err == nil; head.Count-- {
			element()
		}
	}
	text := func() string {
		var length uint16
		read(&length)
		bytes := make([]byte, length)
		read(bytes)
		return string(bytes)
	}
	supported := false
	call(18, func() {
		var api [3]int16
		read(&api)
		supported = supported || api[0] == 16 && api[1] == 0
	})
	if err == nil && !supported {
		err = errRefused
	} else if err == nil {
		call(16, func() { groups = append(groups, text()); text() })
	}
	return groups, err
}
