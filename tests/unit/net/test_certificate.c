/* The certificate that PostgreSQL gets when it has none, and those of the cluster's CA. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "net/certificate.h"
#include "net/pem.h"
#include "net/tls.h"

static void test_it_is_one_with_its_key(void **state) {
    (void)state;
    char path[] = "/tmp/ttorch-certificate.XXXXXX", pem[CERTIFICATE_PEM_MAX];
    const struct tls_files files = {{[TLS_CERTIFICATE] = path, [TLS_KEY] = path, [TLS_CLIENT_CA] = ""}};
    enum tls_part part;
    struct error error;
    struct tls *tls;
    assert_int_equal(certificate_make(pem, "m1", &error), OK);
    int fd = mkstemp(path);
    assert_int_equal(write(fd, pem, strlen(pem)), strlen(pem));
    close(fd);
    if (tls_load(&tls, &files, &part, &error) != OK)
        fail_msg("%s", error.text);
    unlink(path);
    assert_int_equal(tls_check_expiry(tls, (uint64_t)200 * 365 * 86400 * 1000, &error), OK); /* nobody renews it */
    tls_leave(tls);
}

static void test_each_is_another(void **state) {
    (void)state;
    char one[CERTIFICATE_PEM_MAX], other[CERTIFICATE_PEM_MAX];
    struct error error;
    assert_int_equal(certificate_make(one, "m1", &error), OK);
    assert_int_equal(certificate_make(other, "m1", &error), OK);
    assert_string_not_equal(one, other);
}

#define NOW_S 1800000000
#define DAY_S 86400

struct issued {
    char root[AUTHORITY_LINE_MAX], key[AUTHORITY_LINE_MAX], pem[CERTIFICATE_PEM_MAX];
    struct certificate_order order;
};

static void issue(struct issued *issued, const char *names) {
    char own[CERTIFICATE_PEM_MAX], candidate[AUTHORITY_LINE_MAX], line[sizeof own];
    struct error error;
    issued->order = (struct certificate_order){issued->root, issued->key, "m1", names, NOW_S};
    assert_int_equal(certificate_make_root("ttorch CA a-name-of-thirty-one-characters 1800000000000", issued->root,
                                           issued->key, &error),
                     OK);
    assert_int_equal(certificate_make(own, "m1", &error), OK);
    assert_true(certificate_is_due(own, &issued->order));
    pem_to_line(own, candidate, sizeof candidate);
    assert_int_equal(certificate_issue(&issued->order, "AAAA", line, sizeof line, &error), FAILED);
    assert_int_equal(certificate_issue(&issued->order, candidate, line, sizeof line, &error), OK);
    assert_false(pem_key_differs(pem_of_lines(line, issued->pem, sizeof issued->pem), own));
}

static void test_when_a_certificate_is_due(void **state) {
    (void)state;
    static const struct {
        const char *names;
        int days;
        bool is_due;
    } rows[] = {{"10.0.0.1 fd00::1 db1.example.org ", .days = 0},
                {"10.0.0.1", .days = 29},
                {"10.0.0.1", .days = 31, .is_due = true},
                {"10.0.0.1", .days = -2, .is_due = true}, /* the signer's clock was ahead */
                {"10.0.0.1 10.0.0.2", .is_due = true},
                {"db2.example.org", .is_due = true},
                {"m1", .is_due = true}};
    struct issued issued, other;
    issue(&issued, rows[0].names);
    issue(&other, rows[0].names);
    assert_true(certificate_is_due(other.pem, &issued.order));
    assert_true(certificate_is_due("", &issued.order));
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        issued.order.names = rows[i].names;
        issued.order.now_s = (uint64_t)(NOW_S + rows[i].days * DAY_S);
        if (certificate_is_due(issued.pem, &issued.order) != rows[i].is_due)
            fail_msg("%s after %d days", rows[i].names, rows[i].days);
    }
}

static void test_a_key_needs_its_passphrase(void **state) {
    (void)state;
    char locked[AUTHORITY_LINE_MAX], opened[AUTHORITY_LINE_MAX];
    struct issued issued, other;
    struct error error;
    issue(&issued, "localhost");
    issue(&other, "localhost");
    assert_false(certificate_has_key(issued.root, other.key));
    assert_false(certificate_has_key("", ""));
    assert_int_equal(certificate_recode_key(issued.key, NULL, "pass phräse", locked, &error), OK);
    assert_false(certificate_has_key(issued.root, locked));
    assert_int_equal(certificate_recode_key(locked, NULL, NULL, opened, &error), FAILED);
    assert_int_equal(certificate_recode_key(locked, "other", NULL, opened, &error), FAILED);
    assert_int_equal(certificate_recode_key(locked, "pass phräse", NULL, opened, &error), OK);
    assert_true(certificate_has_key(issued.root, opened));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_one_with_its_key), cmocka_unit_test(test_each_is_another),
        cmocka_unit_test(test_when_a_certificate_is_due), cmocka_unit_test(test_a_key_needs_its_passphrase)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
