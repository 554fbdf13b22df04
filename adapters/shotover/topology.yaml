# The suite fills in the ports and addresses. Apache Kafka's node has the id 1, too.
# The plaintext source starts last, because the suite checks only its port for readiness.
sources:
  - Kafka:
      name: sasl
      listen_addr: "127.0.0.1:{sasl_port}"
      chain:
        - KafkaSinkCluster:
            shotover_nodes:
              - address_for_peers: "127.0.0.1:{sasl_port}"
                address_for_clients: "127.0.0.1:{sasl_port}"
                rack: rack0
                broker_id: 1
            local_shotover_broker_id: 1
            first_contact_points: ["{behind_sasl}"]
            connect_timeout_ms: 3000
  - Kafka:
      name: scram
      listen_addr: "127.0.0.1:{scram_port}"
      chain:
        - KafkaSinkCluster:
            shotover_nodes:
              - address_for_peers: "127.0.0.1:{scram_port}"
                address_for_clients: "127.0.0.1:{scram_port}"
                rack: rack0
                broker_id: 1
            local_shotover_broker_id: 1
            first_contact_points: ["{behind_sasl}"]
            connect_timeout_ms: 3000
            authorize_scram_over_mtls:
              mtls_port_contact_points: ["{behind_tls}"]
              tls: { certificate_authority_path: client.pem, certificate_path: client.pem, private_key_path: client.pem, verify_hostname: false }
              delegation_token_lifetime_seconds: 86400
  - Kafka:
      name: tls
      listen_addr: "127.0.0.1:{tls_port}"
      tls: { certificate_authority_path: broker.pem, certificate_path: broker.pem, private_key_path: broker.pem }
      chain:
        - KafkaSinkCluster:
            shotover_nodes:
              - address_for_peers: "127.0.0.1:{tls_port}"
                address_for_clients: "127.0.0.1:{tls_port}"
                rack: rack0
                broker_id: 1
            local_shotover_broker_id: 1
            first_contact_points: ["{behind}"]
            connect_timeout_ms: 3000
  - Kafka:
      name: kafka
      listen_addr: "127.0.0.1:{port}"
      chain:
        - KafkaSinkCluster:
            shotover_nodes:
              - address_for_peers: "127.0.0.1:{port}"
                address_for_clients: "127.0.0.1:{port}"
                rack: rack0
                broker_id: 1
            local_shotover_broker_id: 1
            first_contact_points: ["{behind}"]
            connect_timeout_ms: 3000
