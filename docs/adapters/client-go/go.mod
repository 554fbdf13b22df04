module my_client

go 1.27.0
