module my_client

go 1.19
