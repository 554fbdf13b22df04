// Each other file in this folder is one application, and is built with this file.
package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

var work, name, servers = os.Getenv("WORK"), os.Getenv("NAME"), strings.Split(os.Getenv("SERVERS"), ",")

func millis(key string) time.Duration {
	number, _ := strconv.Atoi(os.Getenv(key))
	return time.Duration(number) * time.Millisecond
}

func succeeds(call string, err error) bool {
	if err != nil {
		fmt.Println("error", call, err)
	}
	return err == nil
}
