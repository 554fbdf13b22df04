/* A plain application on librdkafka. lab/proofs/prove.py describes its settings and its output. */

#include <rdkafka.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char problem[512];
static rd_kafka_conf_t *conf;
static rd_kafka_resp_err_t undelivered;

static int is_work(const char *work) { return strcmp(getenv("WORK"), work) == 0; }

static void set(const char *name, const char *value) {
    if (value && rd_kafka_conf_set(conf, name, value, problem, sizeof problem) != RD_KAFKA_CONF_OK) abort();
}

static int has_no_code(const char *call, rd_kafka_resp_err_t code) {
    if (code) printf("error %s %s\n", call, rd_kafka_err2str(code));
    return !code;
}

static int succeeds(const char *call, rd_kafka_error_t *error) {
    if (!error) return 1;
    printf("error %s %s\n", call, rd_kafka_error_string(error));
    rd_kafka_error_destroy(error);
    return 0;
}

static void delivered(rd_kafka_t *client, const rd_kafka_message_t *message, void *opaque) {
    if (message->err) undelivered = message->err;
}

static void failed(rd_kafka_t *client, int code, const char *reason, void *opaque) { printf("error poll %s\n", reason); }

static int send_round(rd_kafka_t *client, const char *name, int round) {
    const char *gap = getenv("END_AFTER_MS");
    char value[32];
    size_t size = snprintf(value, sizeof value, "round%d", round);
    undelivered = RD_KAFKA_RESP_ERR_NO_ERROR;
    for (int number = 0; number < atoi(getenv("RECORDS")) && !undelivered; number++) {
        if (gap && number == atoi(getenv("RECORDS")) / 2) usleep(atoi(gap) * 1000);
        undelivered = rd_kafka_producev(client, RD_KAFKA_V_TOPIC(name), RD_KAFKA_V_PARTITION(number % 2), RD_KAFKA_V_VALUE(value, size),
                                        RD_KAFKA_V_MSGFLAGS(RD_KAFKA_MSG_F_COPY), RD_KAFKA_V_END);
    }
    if (!gap) rd_kafka_flush(client, -1);
    return has_no_code("send", undelivered);
}

static void produce(const char *name) {
    int is_transactional = is_work("commit") || is_work("abort");
    if (is_transactional) set("transactional.id", name);
    if (is_work("idempotent")) set("enable.idempotence", "true");
    set("delivery.timeout.ms", getenv("DELIVERY_MS"));
    rd_kafka_conf_set_dr_msg_cb(conf, delivered);
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_PRODUCER, conf, problem, sizeof problem);
    if (is_transactional && !succeeds("open", rd_kafka_init_transactions(client, -1))) return;
    for (int round = 0; !is_transactional || succeeds("begin", rd_kafka_begin_transaction(client)); round++) {
        int commits = send_round(client, name, round) && !(is_work("abort") && round % 2);
        int has_ended = !is_transactional || (commits && succeeds("commit_transaction", rd_kafka_commit_transaction(client, -1)));
        if (!has_ended && !succeeds("abort_transaction", rd_kafka_abort_transaction(client, -1))) return;
        puts("round");
        usleep(300000);
    }
}

static void consume(const char *name) {
    set("group.id", name);
    set("enable.auto.commit", "false");
    set("auto.offset.reset", "earliest");
    if (is_work("new-group")) {
        set("group.protocol", "consumer");
    } else {
        set("session.timeout.ms", "6000");
        set("max.poll.interval.ms", "6000");
        set("heartbeat.interval.ms", "300");
    }
    rd_kafka_t *client = rd_kafka_new(RD_KAFKA_CONSUMER, conf, problem, sizeof problem);
    rd_kafka_poll_set_consumer(client);
    rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new(2);
    rd_kafka_topic_partition_list_add(list, name, 0)->offset = 0;
    if (is_work("consumer")) rd_kafka_topic_partition_list_add(list, name, 1)->offset = 0;
    if (!has_no_code("open", is_work("consumer") ? rd_kafka_assign(client, list) : rd_kafka_subscribe(client, list))) return;
    for (;;) {
        rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 200);
        if (!message) continue;
        if (has_no_code("poll", message->err)) {
            printf("record %d %.*s\n", (int)message->partition, (int)message->len, (char *)message->payload);
            rd_kafka_resp_err_t code = is_work("consumer") ? RD_KAFKA_RESP_ERR_NO_ERROR : rd_kafka_commit(client, NULL, 0);
            /* The documentation says that this code is no error. */
            if (code != RD_KAFKA_RESP_ERR__NO_OFFSET) has_no_code("commit", code);
        }
        rd_kafka_message_destroy(message);
    }
}

int main(void) {
    setlinebuf(stdout);
    conf = rd_kafka_conf_new();
    rd_kafka_conf_set_error_cb(conf, failed);
    set("bootstrap.servers", getenv("SERVERS"));
    set("socket.timeout.ms", getenv("REQUEST_MS"));
    set("topic.metadata.refresh.interval.ms", getenv("METADATA_MS"));
    (is_work("consumer") || is_work("group") || is_work("new-group") ? consume : produce)(getenv("NAME"));
    return 0;
}
