package org.apache.kafka.raft;

import org.slf4j.ILoggerFactory;
import org.slf4j.IMarkerFactory;
import org.slf4j.Marker;
import org.slf4j.event.Level;
import org.slf4j.helpers.BasicMarkerFactory;
import org.slf4j.helpers.LegacyAbstractLogger;
import org.slf4j.helpers.MessageFormatter;
import org.slf4j.helpers.NOPMDCAdapter;
import org.slf4j.spi.MDCAdapter;
import org.slf4j.spi.SLF4JServiceProvider;
import partita.host.Io;

/** Passes Kafka's log to that of the node whose code runs. */
public final class NodeLog extends LegacyAbstractLogger implements SLF4JServiceProvider {
    private static final long serialVersionUID = 1;

    @Override
    protected void handleNormalizedLoggingCall(Level level, Marker marker, String pattern, Object[] arguments, Throwable cause) {
        Io.current().log(level + " " + MessageFormatter.basicArrayFormat(pattern, arguments) + (cause == null ? "" : ": " + cause));
    }

    @Override
    public boolean isInfoEnabled() {
        return Io.current() != null && Io.current().hasLogs();
    }

    @Override public boolean isWarnEnabled() { return isInfoEnabled(); }
    @Override public boolean isErrorEnabled() { return isInfoEnabled(); }
    @Override public boolean isDebugEnabled() { return false; }
    @Override public boolean isTraceEnabled() { return false; }
    @Override protected String getFullyQualifiedCallerName() { return null; }
    @Override public ILoggerFactory getLoggerFactory() { return anyName -> this; }
    @Override public IMarkerFactory getMarkerFactory() { return new BasicMarkerFactory(); }
    @Override public MDCAdapter getMDCAdapter() { return new NOPMDCAdapter(); }
    @Override public String getRequestedApiVersion() { return "2.0"; }
    @Override public void initialize() {}
}
